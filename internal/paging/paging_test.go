package paging

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
)

func TestPagesHoldEachRowOnce(t *testing.T) {
	rows := []string{"d", "b", "f", "a", "e", "c"}
	for limit, wantPages := range []int{1, 6, 3, 2, 2, 2, 1, 1} {
		var got []string
		pages := 0
		for cursor := ""; pages == 0 || cursor != ""; pages++ {
			pager := Pager{Limit: limit}
			for row := range After(rows, func(row string) string { return row }, cursor) {
				if pager.Add(row) {
					got = append(got, row)
				}
			}
			cursor = pager.Next()
		}
		if !slices.Equal(got, []string{"a", "b", "c", "d", "e", "f"}) || pages != wantPages {
			t.Errorf("limit %d: %d pages have %q", limit, pages, got)
		}
	}
}

func TestClosedPageHasAtLeastOneRow(t *testing.T) {
	var pager Pager
	pager.Close()
	if !pager.Add("a") || pager.Add("b") || pager.Next() != "a" {
		t.Errorf("got %+v", pager)
	}
}

func TestReadAll(t *testing.T) {
	for name, test := range map[string]struct {
		pages map[string]string // by link
		want  []int             // nil if a page repeats
	}{
		"empty pages": {map[string]string{"": `{"value":[1],"nextLink":"a"}`, "a": `{"nextLink":"b"}`, "b": `{"nextLink":"c"}`,
			"c": `{"value":[2,3]}`}, []int{1, 2, 3}},
		"links in a circle": {map[string]string{"": `{"nextLink":"a"}`, "a": `{"nextLink":"b"}`, "b": `{"nextLink":"a"}`}, nil},
		"the same rows":     {map[string]string{"": `{"value":[1,2],"nextLink":"a"}`, "a": `{"value":[1,2]}`}, nil},
	} {
		got, err := ReadAll[int](func(link string) (page Page, err error) {
			err = json.Unmarshal([]byte(test.pages[link]), &page)
			return page, err
		})
		if !slices.Equal(got, test.want) || errors.Is(err, ErrRepeated) != (test.want == nil) {
			t.Errorf("%s: got %v and %v", name, got, err)
		}
	}
}
