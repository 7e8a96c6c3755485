// Package xtra handles the files of physical copies: it replaces a data directory with a copy, keeps or deletes the old
// data, reserves free disk space, and defines the manifest and the stream format of a backup. Despite its name, it does
// not run xtrabackup: backup/engine does. agent/node/rebuild and package backup decide when to copy. Start at xtra.go.
//
// A copy is made next to the data, verified, and swapped in by rename. The directories that
// exist show how far a swap got, so recovery needs no log:
//
//	DATA.clone   garbage: an unfinished copy, or an old one being removed
//	DATA.gone    garbage: old data being removed
//	DATA.new     a verified copy
//	DATA.old     the data before the last swap
//	DATA.kept-N  earlier data that may exist on no other node
//
// DATA is missing only between the two renames of a swap. DATA.new exists at that point, so Recover can finish the
// swap. The data are only ever replaced with a verified copy.
//
// If DATA is a mount point, these directories are DATA/.ha/clone and so on, and move.go moves the files one by one.
package xtra
