package main

import "testing"

func TestSpreadsheetText(t *testing.T) {
	for text, want := range map[string]string{"prod": "prod", "": "", "=A1": "'=A1", " +1": "' +1", "@x": "'@x", "007": "'007", "a;-1": "a;'-1"} {
		if got := spreadsheetText(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}
