package input

import (
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	nextLabel    = regexp.MustCompile(`,[\w./-]+=`)
	nextDataDisk = regexp.MustCompile(`,\d+=`)
)

// values returns the values of a repeatable flag as they were given.
func values(cmd *cobra.Command, flag string) []string {
	return cmd.Flags().Lookup(flag).Value.(pflag.SliceValue).GetSlice()
}

// DataDisks returns each LUN=FILE in the values of --data-disk.
func DataDisks(values []string) []string { return splitPairs(values, nextDataDisk) }

// splitPairs splits lists such as a=1,b=2 at the commas that start a match of next. Other commas and all quotes are text.
func splitPairs(lists []string, next *regexp.Regexp) (pairs []string) {
	for _, list := range lists {
		start := 0
		for _, match := range next.FindAllStringIndex(list, -1) {
			pairs = append(pairs, list[start:match[0]])
			start = match[0] + 1
		}
		pairs = append(pairs, list[start:])
	}
	return pairs
}
