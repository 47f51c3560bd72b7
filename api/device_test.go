package api_test

import (
	"slices"
	"testing"

	"cube/api"
)

func TestChooseDevices(t *testing.T) {
	for _, tc := range []struct {
		name         string
		count, share int
		left         []int16
		want         []int // nil if the request does not fit
	}{
		{"fullest device with enough capacity", 1, 300, []int16{1000, 250, 400, 300, 900}, []int{3}},
		{"first of equal devices", 1, 300, []int16{1000, 400, 400}, []int{1}},
		{"whole device if necessary", 1, 300, []int16{299, 1000, 1000}, []int{1}},
		{"not enough capacity", 1, 300, []int16{299, 0}, nil},
		{"whole devices", 2, 1000, []int16{999, 1000, 0, 1000, 1000}, []int{1, 3}},
		{"too few whole devices", 2, 1000, []int16{999, 1000, 0}, nil},
		{"no devices", 1, 1, nil, nil},
	} {
		d := api.DeviceRequest{Type: "gpu", Count: tc.count, Share: tc.share}
		if got := d.Fits(tc.left); got != (tc.want != nil) {
			t.Errorf("%s: Fits returned %v", tc.name, got)
		}
		if got := d.Choose(tc.left, nil); tc.want != nil && !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}
