package restic

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"

	"github.com/klauspost/compress/zstd"
	//lint:ignore SA1019 restic's format uses Poly1305-AES, which no other package offers.
	"golang.org/x/crypto/poly1305"
)

// The format is described in https://restic.readthedocs.io/en/stable/100_references.html#design.
const (
	compressedFile = 2        // the first byte of an index or a snapshot that is compressed
	maxIndexJSON   = 64 << 20 // bytes; restic starts another index long before that
	maxWindow      = 16 << 20 // bytes of memory for decompression; restic needs 512 KiB
)

// masterKey encrypts all files of a repository.
type masterKey struct {
	MAC struct {
		K []byte `json:"k"`
		R []byte `json:"r"`
	} `json:"mac"`
	Encrypt []byte `json:"encrypt"`
}

type indexedPack struct {
	ID    string        `json:"id"`
	Blobs []indexedBlob `json:"blobs"`
}

type indexedBlob struct {
	ID           string `json:"id"`
	Type         string `json:"type"`
	Offset       uint32 `json:"offset"`
	Length       uint32 `json:"length"`
	Uncompressed uint32 `json:"uncompressed_length,omitempty"` // zero unless the blob is compressed
}

// masterKey asks the program for the repository's key.
func (s *session) masterKey(ctx context.Context) (*masterKey, error) {
	var text bytes.Buffer
	err := s.run(ctx, command{args: []string{"cat", "--quiet", "--no-lock", "masterkey"}, stdout: &text})
	if err != nil {
		return nil, err
	}
	key := &masterKey{}
	return key, json.Unmarshal(text.Bytes(), key)
}

// decodeFile returns the JSON in an index or a snapshot. It overwrites the file.
func (k *masterKey) decodeFile(file []byte) ([]byte, error) {
	text, err := k.decrypt(file)
	if err != nil || len(text) == 0 || text[0] != compressedFile {
		return text, err
	}
	decoder := newDecoder()
	defer decoder.Close()
	return decoder.DecodeAll(text[1:], nil)
}

func encodeIndex(packs []indexedPack) []byte {
	text, _ := json.Marshal(map[string]any{"packs": packs}) // never fails
	return text
}

func (b indexedBlob) appendHeaderEntry(header []byte) []byte {
	const tree, compressed = 1, 2
	entry := binary.LittleEndian.AppendUint32([]byte{0}, b.Length)
	if b.Type == "tree" {
		entry[0] |= tree
	}
	if b.Uncompressed > 0 {
		entry[0] |= compressed
		entry = binary.LittleEndian.AppendUint32(entry, b.Uncompressed)
	}
	id, _ := hex.DecodeString(b.ID) // It is a hash.
	return append(append(header, entry...), id...)
}

// decrypt works in place on a nonce, a ciphertext and its tag.
func (k *masterKey) decrypt(sealed []byte) ([]byte, error) {
	end := len(sealed) - poly1305.TagSize
	if end < aes.BlockSize || [aes.BlockSize]byte(sealed) == [aes.BlockSize]byte{} { // restic rejects a zero nonce
		return nil, errors.New("it is not encrypted")
	}
	text := sealed[aes.BlockSize:end]
	stream, mac, err := k.ciphers(sealed[:aes.BlockSize])
	if err != nil {
		return nil, err
	}
	mac.Write(text)
	if !mac.Verify(sealed[end:]) {
		return nil, errors.New("it is not encrypted with the repository's key")
	}
	stream.XORKeyStream(text, text)
	return text, nil
}

// encrypt is the opposite of decrypt, but leaves its argument as it is.
func (k *masterKey) encrypt(plain []byte) ([]byte, error) {
	sealed := make([]byte, aes.BlockSize+len(plain), aes.BlockSize+len(plain)+poly1305.TagSize)
	nonce, text := sealed[:aes.BlockSize], sealed[aes.BlockSize:]
	rand.Read(nonce)
	stream, mac, err := k.ciphers(nonce)
	if err != nil {
		return nil, err
	}
	stream.XORKeyStream(text, plain)
	mac.Write(text)
	return mac.Sum(sealed), nil
}

func (k *masterKey) ciphers(nonce []byte) (cipher.Stream, *poly1305.MAC, error) {
	forData, err := aes.NewCipher(k.Encrypt)
	if err != nil {
		return nil, nil, err
	}
	forMAC, err := aes.NewCipher(k.MAC.K)
	if err != nil {
		return nil, nil, err
	}
	var oneTime [32]byte
	copy(oneTime[:16], k.MAC.R)
	forMAC.Encrypt(oneTime[16:], nonce)
	return cipher.NewCTR(forData, nonce), poly1305.New(&oneTime), nil
}

func newDecoder() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.WithDecoderMaxMemory(maxIndexJSON)) // the options are valid
	return d
}
