// Package restores tests backups and restores with the ha binary, real servers and a real S3 server. Each test records
// the rows that were acknowledged, and compares restored data with them.
//
// `make suite NAME=disasters` runs the fixed scenarios, and `make suite NAME=restores` random histories.
// Start at disasters_test.go.
package restores
