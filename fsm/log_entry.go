package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"cube/api"
	"cube/internal/lib/stored"
)

// Errors returned by Decode. A server that cannot decode a committed entry must stop, or its state would diverge from
// that of its peers.
var (
	ErrDamaged     = errors.New("damaged")
	ErrUnknownKind = errors.New("not supported by this version of Cube")
	ErrNewer       = stored.ErrNewer
)

// prefixSize is the size of an encoded command's prefix (kind, format and CRC). All formats share the same prefix so
// that Decode can tell a corrupt entry from one in a newer format.
const prefixSize = 1 + 1 + 4

// crcOffset is the offset of the CRC in the prefix.
const crcOffset = 2

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode serializes the command as a log entry: kind, format, CRC32C of all other fields, request ID, time, user,
// reason, body, audit entry and verdict. Plans and statuses use compact encodings. All other bodies are JSON.
func (c *Command) Encode() ([]byte, error) { return c.EncodeFor(LatestVersion) }

// EncodeFor is like Encode, but uses the format of the given FSM version so that all servers can read the entry. It
// refuses a command or a field that this version doesn't have, with the code api.CodeIncompatible.
func (c *Command) EncodeFor(fsmVersion uint16) ([]byte, error) {
	if c.Body == nil {
		return nil, api.Errorf(api.CodeInternal, "cannot encode a command with no body")
	}
	c.Kind = kindOf(c.Body)
	if c.Kind == 0 {
		return nil, api.Errorf(api.CodeInternal, "cannot encode %T: it is missing from commandTypes", c.Body)
	}
	format := formatOf(fsmVersion)
	if c.Kind > layoutOf(format).lastCommand {
		return nil, needsUpgrade(c.Kind.String())
	}
	entry, err := c.encode(format)
	if missing, ok := errors.AsType[*stored.MissingFieldError](err); ok {
		return nil, needsUpgrade(missing.Field)
	}
	if err != nil {
		return nil, api.Errorf(api.CodeInternal, "failed to encode %s: %w", c.Kind, err)
	}
	return entry, nil
}

func (c *Command) encode(format uint16) ([]byte, error) {
	body, err := encodeBody(c.Body, format)
	if err != nil {
		return nil, err
	}
	w := writer{format: format}
	w.B = make([]byte, 0, prefixSize+64+len(c.RequestID)+len(c.Who)+len(c.Why)+len(body))
	w.Uint8(uint8(c.Kind))
	w.Uint8(uint8(format))
	w.Uint32(0) // placeholder for the CRC
	w.String(c.RequestID)
	w.Varint(c.At)
	w.String(c.Who)
	w.String(c.Why)
	w.Bytes(body)
	if err := errors.Join(writeOptional(&w, c.Audit), writeOptional(&w, c.Verdict)); err != nil {
		return nil, err
	}
	binary.LittleEndian.PutUint32(w.B[crcOffset:], entryCRC(w.B))
	return w.B, nil
}

// writeOptional writes whether there is a value, and then its JSON.
func writeOptional[T any](w *writer, value *T) error {
	w.Bool(value != nil)
	if value == nil {
		return nil
	}
	text, err := w.encodeJSON(value)
	w.Bytes(text)
	return err
}

func entryCRC(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:crcOffset], castagnoli), castagnoli, b[prefixSize:])
}

// Decode decodes a log entry produced by Encode. The error wraps ErrDamaged, ErrUnknownKind or ErrNewer. The command
// does not share memory with b.
func Decode(b []byte) (*Command, error) {
	if len(b) < prefixSize {
		return nil, fmt.Errorf("%d-byte log entry is %w", len(b), ErrDamaged)
	}
	r := newReader(b, 0)
	kind := Kind(r.Uint8())
	r.format = uint16(r.Uint8())
	if r.Uint32() != entryCRC(b) {
		return nil, fmt.Errorf("log entry %s is %w: checksum mismatch", kind, ErrDamaged)
	}
	if r.format == 0 {
		return nil, fmt.Errorf("log entry %s is %w: it has no format", kind, ErrDamaged)
	}
	if r.format > LatestVersion {
		return nil, fmt.Errorf("log entry %s was %w", kind, stored.Newer(int(r.format), int(LatestVersion)))
	}
	if !kind.known() {
		return nil, fmt.Errorf("log entry %s is %w", kind, ErrUnknownKind)
	}
	body := commandTypes[kind].newBody()
	c := &Command{Kind: kind, RequestID: r.String(), At: r.Varint(), Who: r.String(), Why: r.String(), Body: body}
	raw := r.Bytes()
	if r.Bool() {
		r.json(&c.Audit)
	}
	if r.Bool() {
		r.json(&c.Verdict)
	}
	err := r.close()
	if err == nil {
		err = decodeBody(raw, r.format, body)
	}
	if err != nil {
		return nil, fmt.Errorf("log entry %s is %w: %w", kind, ErrDamaged, err)
	}
	if raise, ok := body.(*RaiseFSMVersion); ok && raise.Version > LatestVersion {
		return nil,
			fmt.Errorf("log entry requires FSM version %d and was %w (this version supports up to %d)",
				raise.Version, ErrNewer, LatestVersion)
	}
	return c, nil
}

func encodeBody(b Body, format uint16) ([]byte, error) {
	switch b := b.(type) {
	case *CommitPlan:
		return encodePlan(b.Plan, format)
	case *UpdateStatuses:
		return encodeReports(b.Reports, format), nil
	}
	return migrations.Encode(int(format), b)
}

func decodeBody(raw []byte, format uint16, b Body) (err error) {
	switch b := b.(type) {
	case *CommitPlan:
		b.Plan, err = decodePlan(raw, format)
		return err
	case *UpdateStatuses:
		b.Reports, err = decodeReports(raw, format)
		return err
	}
	return migrations.Decode(int(format), raw, b)
}
