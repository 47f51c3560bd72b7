package stored_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/internal/lib/stored"
)

// The same data in three formats.
type (
	disk1 struct {
		Size int64
		Note string `json:",omitempty"`
	}
	host1 struct {
		disk1
		Name  string
		Disks []*disk1
		ByUse map[string]disk1
		Since time.Time
		Extra any
	}

	disk2 struct {
		Capacity int64
		Note     string `json:",omitempty"`
	}

	disk struct {
		Bytes int64
		Note  string `json:",omitempty"`
		Speed int    `json:",omitempty"`
	}
	host struct {
		disk
		Name     string
		Disks    []*disk
		ByUse    map[string]disk
		Since    time.Time
		Extra    any
		Failover bool `json:"failover,omitempty"`
	}
)

var format = stored.Format{
	{stored.Renamed[disk]("Size", "Capacity"), stored.Added[host]("failover")},
	{stored.Renamed[disk]("Capacity", "Bytes"), stored.AddedOptional[disk]("Speed")},
}

func TestOldFormatsAreReadAndWrittenByteForByte(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.Int64().Draw(t, "size")
		text := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"Size", "Bytes", `<"\u2028>`})).Draw(t, "text")
		// Users' keys stay as they are, even if they look like fields.
		extra := map[string]any{"Size": text, "Bytes": nil}
		at := time.Unix(int64(rapid.Uint32().Draw(t, "time")), 0).UTC()
		d1, d := disk1{size, text}, disk{Bytes: size, Note: text}
		old, _ := json.Marshal(host1{d1, text, []*disk1{&d1, nil}, map[string]disk1{text: d1}, at, extra})
		want := host{d, text, []*disk{&d, nil}, map[string]disk{text: d}, at, extra, false}

		var got host
		if err := format.Decode(1, old, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as %+v, %v", old, got, err)
		}
		got.Disks[0].Speed = 7
		if again, err := format.Encode(1, &got); err != nil || string(again) != string(old) {
			t.Fatalf("%s is written as %s, %v", old, again, err)
		}
	})
}

func TestEachFormatHasItsOwnNames(t *testing.T) {
	for number, want := range map[int]any{1: disk1{Size: 5}, 2: disk2{Capacity: 5}, 3: disk{Bytes: 5, Speed: 7}} {
		wanted, _ := json.Marshal(want)
		if got, err := format.Encode(number, disk{Bytes: 5, Speed: 7}); string(got) != string(wanted) {
			t.Errorf("format %d: got %s, %v, want %s", number, got, err, wanted)
		}
		var back disk
		if err := format.Decode(number, wanted, &back); err != nil || back.Bytes != 5 {
			t.Errorf("format %d: %s is read as %+v, %v", number, wanted, back, err)
		}
	}
}

func TestOldFormatRefusesANewKey(t *testing.T) {
	_, err := format.Encode(1, host{Failover: true})
	got, _ := errors.AsType[*stored.MissingFieldError](err)
	if got == nil || got.Field != "failover" || got.Since != 2 {
		t.Errorf("format 1: got %v", err)
	}
	if _, err := format.Encode(2, host{Failover: true}); err != nil {
		t.Errorf("format 2: %v", err)
	}
}

func TestDamagedDataIsRefused(t *testing.T) {
	const whole = `{"Size":1,"Disks":[{"Size":2}],"ByUse":{"a":{"Size":3}}}`
	damaged := []string{whole + "{}", `{"Size":1,"Bytes":2}`, `{"Disks":[{"Colour":1}]}`}
	for n := range len(whole) {
		damaged = append(damaged, whole[:n])
	}
	for _, data := range damaged {
		if err := format.Decode(1, []byte(data), new(host)); err == nil {
			t.Errorf("%s was accepted", data)
		}
	}
}

func TestTheNumberTravelsWithTheData(t *testing.T) {
	for number := 1; number <= format.Latest(); number++ {
		data, err := format.Marshal(number, disk{Bytes: 1 << 60})
		if err != nil {
			t.Fatal(err)
		}
		var got disk
		if read, err := format.Unmarshal(data, &got); read != number || got.Bytes != 1<<60 {
			t.Errorf("%s is read as %+v in format %d, %v", data, got, read, err)
		}
	}
	if _, err := format.Marshal(1, struct{ Format string }{}); err == nil {
		t.Error("the number has replaced a field")
	}
}

func TestUnmarshalGivesTheTrueReason(t *testing.T) {
	for data, want := range map[string]string{
		`{"Size":1}`:               "",
		`{"Format":4,"Volume":1}`:  "newer version of Cube (format 4, but this version supports up to 3)",
		`{"Sectors":1}`:            "before commit 21961ab5",
		`{"Format":3,"Sectors":1}`: "development build",
		`{"Format":0}`:             "invalid format 0",
		`{"Size":`:                 "unexpected end",
	} {
		_, err := format.Unmarshal([]byte(data), new(disk))
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", data, err, want)
		}
	}
}
