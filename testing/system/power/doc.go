// Package power cuts the power of server processes and an agent under load, and checks that nothing acknowledged is lost.
// Their files are on loop-mounted file systems, which a cut shuts down without flushing. It needs root.
// make test-full makes 3 cuts; make test-power makes 9.
package power
