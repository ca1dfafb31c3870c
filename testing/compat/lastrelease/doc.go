// Package lastrelease runs this build beside the last release: the same commands, requests and Go program against both, and a
// rolling upgrade. Run it with make test-compare. LOGGIA_KEEP names a directory for the transcripts.
//
// Whatever a program could read from the release must still be there. Additions and other words on standard error pass. Any
// other difference needs a paragraph in testdata/accepted.txt. A changed default that a command shows gets one in
// testdata/defaults.txt, which also runs its upgrade step.
package lastrelease
