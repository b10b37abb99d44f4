// Package arch holds the test that the packages of kvsh depend on each other,
// and on libraries, only as CONTRIBUTING.md draws it. It has no code to import.
//
// In cmd/internal, each package imports only those that follow it in layers, in arch_test.go. The
// tests refuse a new folder in cmd until it has a rule, and a write that bypasses Session.DB. They
// also control which files may be at the top of the repository, and which Go names are stable.
//
// Other programs should not use this package.
package arch
