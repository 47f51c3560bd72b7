// Package stored lets every build of Cube read the JSON that earlier builds have stored.
//
// Each stored format has a number. Format 1 is what commit 21961ab5 wrote. The owner of a format lists what has changed
// since in one Format, and the rest of its code only knows today's types. The package does no I/O.
package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"cube/api"
)

// The reasons why data that is intact can't be read.
var (
	ErrNewer      = errors.New("written by a newer version of Cube")
	ErrTooOld     = errors.New("written by a build of Cube from before commit 21961ab5, which later builds can't read")
	ErrOtherBuild = errors.New("written by an incompatible development build of Cube")
)

// IsIncompatible reports whether err wraps one of these reasons.
func IsIncompatible(err error) bool {
	return errors.Is(err, ErrNewer) || errors.Is(err, ErrTooOld) || errors.Is(err, ErrOtherBuild)
}

// Newer returns the error for data in a format that this build doesn't know yet. It wraps ErrNewer.
func Newer(number, latest int) error {
	return fmt.Errorf("%w (format %d, but this version supports up to %d)", ErrNewer, number, latest)
}

// Format is the history of a kind of JSON. Its first step leads from format 1 to format 2, and so on. A nil Format has
// never changed.
type Format []Step

// Step lists the differences between two consecutive formats.
type Step []Change

// Latest returns the number of today's format.
func (f Format) Latest() int { return len(f) + 1 }

// Encode returns v as the builds with the given format encode it. If v has a value in a field that was Added later, the
// error is a *MissingFieldError.
func (f Format) Encode(number int, v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return conversion{format: f, number: number, toOld: true}.run(data, reflect.TypeOf(v))
}

// Decode reads JSON in the given format into today's type. It rejects unknown fields, so that nothing is lost silently.
func (f Format) Decode(number int, data []byte, v any) error {
	data, err := conversion{format: f, number: number}.run(data, reflect.TypeOf(v))
	if err != nil {
		return err
	}
	return api.DecodeJSON(data, v)
}

// numberKey is the key under which Marshal stores the format's number.
const numberKey = "Format"

// Marshal is like Encode for a struct that is stored by itself. It adds the format's number.
func (f Format) Marshal(number int, v any) ([]byte, error) {
	data, err := f.Encode(number, v)
	if err != nil {
		return nil, err
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(data, &object); err != nil {
		return nil, err
	}
	if object[numberKey] != nil {
		return nil, fmt.Errorf("%T can't be stored, because it has a field named %s", v, numberKey)
	}
	object[numberKey] = fmt.Append(nil, number)
	return json.Marshal(object)
}

// Unmarshal reads the result of Marshal, and returns its number. An object without a number has format 1. Unless the
// data is damaged, the error wraps ErrNewer, ErrTooOld or ErrOtherBuild.
func (f Format) Unmarshal(data []byte, v any) (number int, _ error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(data, &object); err != nil {
		return 0, err
	}
	number, writer := 1, ErrTooOld
	if given, ok := object[numberKey]; ok {
		if err := json.Unmarshal(given, &number); err != nil || number < 1 {
			return 0, fmt.Errorf("invalid format %.20s", given)
		}
		writer = ErrOtherBuild
	}
	if number > f.Latest() {
		return 0, fmt.Errorf("it was %w", Newer(number, f.Latest()))
	}
	delete(object, numberKey)
	data, _ = json.Marshal(object) // It was decoded from JSON.
	if err := f.Decode(number, data, v); err != nil {
		return 0, fmt.Errorf("it was %w (%v)", writer, err)
	}
	return number, nil
}
