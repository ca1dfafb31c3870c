// Package windows tests a release's life cycle with loggia.exe, against a cluster that runs on Linux.
//
// make test-windows runs it under Wine. To run it on Windows, set LOGGIA_EXE to the binary's absolute path, and
// LOGGIA_ADDRESS, LOGGIA_CACERT and LOGGIA_TOKEN for a new loggia dev cluster.
package windows
