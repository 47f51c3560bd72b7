package httpio

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
)

func TestLargeBodiesAreRefusedBeforeDecoding(t *testing.T) {
	items := func(n int, item string) string { return `"List": [` + strings.Repeat(item+",", n-1) + item + "]" }
	var keys strings.Builder
	for i := range maxKeys {
		fmt.Fprintf(&keys, `"%d": 0,`, i)
	}
	for name, c := range map[string]struct {
		fields string
		want   api.Code
	}{
		"a long list":            {items(maxListItems/2, "{}"), ""},
		"too many items":         {items(maxListItems+1, "{}"), api.CodeTooLarge},
		"of the wrong type":      {items(maxListItems+1, "1"), api.CodeTooLarge},
		"in many short lists":    {items(maxListItems/2, "[1,1]"), api.CodeTooLarge},
		"after a huge number":    {`"Map": 1e999,` + items(maxListItems+1, "{}"), api.CodeTooLarge},
		"too many keys":          {`"Map": {` + keys.String() + `"last": 0}`, api.CodeTooLarge},
		"a key twice":            {`"List": [{}], "Map": {"a": 0, "a": 0}`, api.CodeInvalid},
		"a key in two objects":   {`"Map": {"List": 0}, "List": []`, ""},
		"a key that is repeated": {`"Map": {}, "Map": {}`, api.CodeInvalid},
	} {
		var v struct {
			List []struct{}
			Map  map[string]int
		}
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{"+c.fields+"}"))
		err := ReadJSON(httptest.NewRecorder(), r, &v)
		if api.CodeOf(err) != c.want {
			t.Errorf("%s: got %v, want code %q", name, err, c.want)
		}
		if decoded := len(v.List) + len(v.Map); err != nil && decoded > 0 {
			t.Errorf("%s: %d values were decoded", name, decoded)
		}
	}
}
