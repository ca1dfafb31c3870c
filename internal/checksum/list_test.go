package checksum

import (
	"strings"
	"testing"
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
		"conflict":             {a256 + "  d.img\n" + b256 + "  d.img\n", "different sha256 checksums"},
		"MD5":                  {a256[:32] + "  d.img\n", "neither SHA-256 nor SHA-512"},
		"SHA-3":                {"SHA3-256 (d.img) = " + a256, "neither SHA-256 nor SHA-512"},
		"other files":          {a256 + "  d.img.xz\n" + b256 + "  e.img\n", "does not name"},
		"one other file":       {a256 + "  d-Build7.3.img\n", a256},
		"two bare":             {a256 + "\n" + b256, "different sha256 checksums"},
		"bare, two algorithms": {a256 + "\n" + a512, a512},
		"by directory":         {b256 + "  41/d.img\n" + a256 + "  42/d.img\n", a256},
		"headings":             {"# MD5 HASH\n" + a256[:32] + "  d.img\n# BLAKE2B HASH\n" + b256 + b256 + "  d.img\n# SHA512 HASH\n" + a512 + "  d.img\n", a512},
		"unlabeled BLAKE2b":    {a512 + "  d.img\n" + b256 + b256 + "  d.img\n" + a256 + "  d.img\n", a256},
		"HTML":                 {"<html>Not found</html>", "has no lines"},
		"too long":             {strings.Repeat("\n", MaxList+1), "more than"},
	}
)

func find(text []byte) (Sum, error) {
	list, err := ParseList(text)
	if err != nil {
		return Sum{}, err
	}
	return list.Find("/releases/42/d.img")
}

func TestList(t *testing.T) {
	for name, c := range lists {
		sum, err := find([]byte(c.list))
		if err == nil && sum.Hex != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, %v; want %s", name, sum, err, c.want)
		}
	}
}

func FuzzList(f *testing.F) {
	for _, c := range lists {
		f.Add([]byte(c.list[:min(len(c.list), 1000)]))
	}
	f.Fuzz(func(t *testing.T, list []byte) {
		if sum, err := find(list); err == nil {
			if parsed, err := Parse(sum.Algorithm + ":" + sum.Hex); err != nil || parsed != sum {
				t.Errorf("found %v, which parses as %v, %v", sum, parsed, err)
			}
		}
	})
}
