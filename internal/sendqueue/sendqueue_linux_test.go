package sendqueue

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLimitReachesTheSocket(t *testing.T) {
	socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	Limit(WithSocket(t.Context(), socket), 12345)
	Limit(WithSocket(t.Context(), nil), 1)
	file, err := socket.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got, err := unix.GetsockoptInt(int(file.Fd()), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); got != 12345 {
		t.Errorf("the limit is %d, %v", got, err)
	}
}
