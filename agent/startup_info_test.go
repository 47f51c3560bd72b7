package agent

import "testing"

func TestCommandAddress(t *testing.T) {
	for listening, want := range map[string]string{
		"10.0.0.1:5555": "http://10.0.0.1:5555",
		"0.0.0.0:5555":  "http://127.0.0.1:5555",
		"[::]:6000":     "http://127.0.0.1:6000",
	} {
		if got := commandAddress(listening); got != want {
			t.Errorf("%s: got %s, want %s", listening, got, want)
		}
	}
}
