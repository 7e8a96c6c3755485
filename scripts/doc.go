// Package scripts checks the repository itself: the layers of imports, the package comments, the links in the docs and
// the lists of test suites. It has only tests; start at layout_test.go. The shell scripts next to them build, test and
// package ha for the Makefile.
package scripts
