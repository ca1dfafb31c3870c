package paging

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrRepeated means that a server has sent a page again, so that the list may lack rows or never end.
var ErrRepeated = errors.New("the server has repeated a page of a list, so the list may be incomplete; " +
	"try again, and check the server's release and any proxy in front of it")

// Page is a page of an ARM list, as a client receives it.
type Page struct {
	Value    []json.RawMessage `json:"value"`
	NextLink string            `json:"nextLink"`
}

// ReadAll returns the rows of all pages of an ARM list. get receives the link to each page, or "" for the first. The
// error is ErrRepeated if a page has the link or the rows of an earlier one.
func ReadAll[T any](get func(link string) (Page, error)) ([]T, error) {
	all := []T{}
	links := map[string]bool{}
	contents := map[[sha256.Size]byte]bool{}
	for link := ""; !links[link]; {
		links[link] = true
		page, err := get(link)
		if err != nil {
			return nil, err
		}

		content := sha256.New()
		for _, text := range page.Value {
			var row T
			if err := json.Unmarshal(text, &row); err != nil {
				return nil, fmt.Errorf("decode a row of a list: %w", err)
			}
			all = append(all, row)
			content.Write(text)
		}
		sum := [sha256.Size]byte(content.Sum(nil))
		if len(page.Value) > 0 && contents[sum] {
			break
		}
		if page.NextLink == "" {
			return all, nil
		}
		contents[sum] = true
		link = page.NextLink
	}
	return nil, ErrRepeated
}
