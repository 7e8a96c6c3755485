// Package backup takes, stores and restores backups, including point-in-time restores. The donor's agent makes a copy
// with CLONE LOCAL or mariadb-backup next to its data, opens it with a temporary mysqld, and streams the files to the
// client. Opening the copy is the only way to learn its GTID set (clone_status omits it when CLONE has a DATA
// DIRECTORY). It also proves that the copy starts, and runs crash recovery once for all restores.
//
// Start at job.go for a backup, and at restore.go for a restore.
//
//	job, choose, fetch*         the client's side of a backup: choosing the donor, and receiving the files
//	donor*, snapshot*           the donor's side, for plain and for packed backups
//	store, list, chain          stored backups
//	catalog, cluster_record     what the stores contain, as package plan needs it
//	prune, delete               retention, and `ha backup delete`
//	restore*, rescue, dry_run   the steps of a restore
//	fetch_logs, replay, origin  replaying the logs of a plan, and what the new cluster inherits
//
// Package plan chooses every backup and log that is restored or deleted.
//
// The packages below this one have the schedule (scheduler), the binary log archive (archive) and its search (search),
// the restore of single tables (tables), the copy tools (engine), the packed format (pack) and the stores (objects,
// s3). Flags and printed warnings are in package commands. Rebuilding a member is in agent/node/rebuild.
package backup
