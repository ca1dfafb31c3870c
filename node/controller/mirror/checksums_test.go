package mirror

import (
	"strings"
	"testing"

	"loggia/internal/checksum"
)

var (
	a256, b256, a512 = strings.Repeat("a1", 32), strings.Repeat("b2", 32), strings.Repeat("a3", 64)

	lists = map[string]struct{ list, want string }{
		"GNU":            {b256 + "  other.img\n" + a256 + "  d.img\n", a256},
		"binary, CRLF":   {"\ufeff" + strings.ToUpper(a512) + " *./d.img\r\n", a512},
		"BSD":            {"# d.img: 12 bytes\nSHA256 (d.img) = " + a256, a256},
		"OpenSSL":        {"SHA2-512(d.img)= " + a512, a512},
		"both":           {"SHA256 (d.img) = " + a256 + "\nSHA512 (d.img) = " + a512, a512},
		"bare":           {a512 + "\n", a512},
		"in a directory": {a256 + "  images/d.img\n", a256},
		"exact first":    {b256 + "  old/d.img\n" + a256 + "  d.img\n", a256},
		"escaped":        {`\` + a256 + `  a\\b/d.img`, a256},
		"signed": {b256 + "  d.img\n-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\nSHA256 (d.img) = " + a256 +
			"\n-----BEGIN PGP SIGNATURE-----\n\niQIz\n-----END PGP SIGNATURE-----\n" + b256 + "  d.img\n", a256},
		"conflict":   {a256 + "  d.img\n" + b256 + "  d.img\n", "different sha256 checksums"},
		"MD5":        {a256[:32] + "  d.img\n", "neither SHA-256 nor SHA-512"},
		"SHA-3":      {"SHA3-256 (d.img) = " + a256, "neither SHA-256 nor SHA-512"},
		"other file": {a256 + "  d.img.xz\n", "does not name"},
		"two bare":   {a256 + "\n" + b256, "does not name"},
		"HTML":       {"<html>Not found</html>", "has no lines"},
		"too long":   {strings.Repeat("\n", maxList+1), "more than"},
	}
)

func TestFindChecksum(t *testing.T) {
	for name, c := range lists {
		sum, err := findChecksum([]byte(c.list), "d.img")
		if err == nil && sum.Hex != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, %v; want %s", name, sum, err, c.want)
		}
	}
}

func FuzzFindChecksum(f *testing.F) {
	for _, c := range lists {
		f.Add([]byte(c.list[:min(len(c.list), 1000)]))
	}
	f.Fuzz(func(t *testing.T, list []byte) {
		if sum, err := findChecksum(list, "d.img"); err == nil {
			if parsed, err := checksum.Parse(sum.Algorithm + ":" + sum.Hex); err != nil || parsed != sum {
				t.Errorf("found %v, which parses as %v, %v", sum, parsed, err)
			}
		}
	})
}
