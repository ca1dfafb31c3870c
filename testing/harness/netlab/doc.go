// Package netlab simulates regions as network namespaces with latency between them, for tests with real processes.
//
// Every pair of regions has its own link, so an interface's counters measure the traffic between two regions. A link
// without latency or a rate limit is a veth pair. Otherwise it is two TUN devices, and this process relays each packet
// when it is due, because many kernels lack netem. Packets keep their offload header, which avoids splitting 64 KiB
// segments and computing checksums.
//
// The namespaces are unnamed, so after this process exits, even by a crash, each disappears with its last process.
// Commands die with this process. Their children may survive a crash, and the next call of New kills them. The package
// needs root and /dev/net/tun.
package netlab
