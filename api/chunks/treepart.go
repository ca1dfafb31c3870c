package chunks

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// TreePart selects nodes of a manifest. The zero value selects all, and at most one field is set.
type TreePart struct {
	OutlineAbove int64   // see v1.OutlineAboveParam
	Spans        []int64 // see v1.SpansParam
}

func parseTreePart(query url.Values) (part TreePart, err error) {
	invalid := func(field, rule string) (TreePart, error) {
		message := fmt.Sprintf("%.80q %s", query.Get(field), rule)
		return TreePart{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: message}
	}
	if query.Has(v1.OutlineAboveParam) {
		part.OutlineAbove, err = strconv.ParseInt(query.Get(v1.OutlineAboveParam), 10, 64)
		if err != nil || part.OutlineAbove < 1 {
			return invalid(v1.OutlineAboveParam, "must be a number of chunks, at least 1")
		}
	}
	if !query.Has(v1.SpansParam) {
		return part, nil
	}
	if part.OutlineAbove > 0 {
		return invalid(v1.SpansParam, "cannot be used with "+v1.OutlineAboveParam)
	}
	for text := range strings.SplitSeq(query.Get(v1.SpansParam), ",") {
		span, err := strconv.ParseInt(text, 10, 64)
		if err != nil || span < 0 || len(part.Spans) == v1.MaxTreeSpans {
			return invalid(v1.SpansParam, fmt.Sprintf("must be 1 to %d span numbers, separated by commas", v1.MaxTreeSpans))
		}
		part.Spans = append(part.Spans, span)
	}
	return part, nil
}
