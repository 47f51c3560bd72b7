package seed

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestDecodingStopsAfterTheLastEntry(t *testing.T) {
	var text strings.Builder
	text.WriteString(`{"Entries": {".": {"Kind": "dir"}`)
	for i := range 2 * MaxEntries {
		fmt.Fprintf(&text, `, "%d": null`, i)
	}
	text.WriteString("}}")
	var l Listing
	if err := json.Unmarshal([]byte(text.String()), &l); err == nil || len(l.Entries) != MaxEntries {
		t.Errorf("got %d entries and the error %v, want %d and an error", len(l.Entries), err, MaxEntries)
	}
}
