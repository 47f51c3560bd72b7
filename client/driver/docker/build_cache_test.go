package docker

import "testing"

func TestBuildCacheSizeIsWhatPruningFrees(t *testing.T) {
	d := driverWithAnswer(t, `{"BuildCache": [
		{"Size": 1}, {"Size": 20, "InUse": true}, {"Size": 300, "Shared": true}, {"Size": 4000}]}`)
	if size, err := d.BuildCacheSize(t.Context()); size != 4001 || err != nil {
		t.Errorf("got %d, %v, want 4001", size, err)
	}
}
