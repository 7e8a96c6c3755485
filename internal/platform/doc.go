// Package platform wraps the system calls that only Linux has, so that the client commands also
// build for macOS. There, a call does the portable equivalent or fails with an error that matches
// [errors.ErrUnsupported].
package platform
