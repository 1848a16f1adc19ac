package largebody

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/message"
)

const (
	// Topic is the system topic that stores the pieces. The key of a piece is the ID of its message.
	Topic = "METAQ_BODIES"
	// Property marks a message whose body is a [Reference].
	Property = "METAQ_BODY"
	// PieceSize is the most bytes of a piece.
	PieceSize = 1 << 20
)

// ErrLost says that a body is damaged or permanently missing.
var ErrLost = errors.New("the body is lost")

// Reference stands in a message in place of its body, as JSON.
type Reference struct {
	ID     string  `json:"id"`             // of the message
	Size   int     `json:"size"`           // as it is stored
	Flag   int32   `json:"flag,omitempty"` // how it is compressed
	Ref    string  `json:"ref,omitempty"`  // in the application's store
	Pieces []Piece `json:"pieces,omitempty"`
}

// Piece is the location of one part of a body in [Topic].
type Piece struct {
	Broker string `json:"broker"`
	Queue  int32  `json:"queue"`
	Offset int64  `json:"offset"`
}

// Plain reports whether a record has its body as the producer sent it.
func Plain(sysFlag int32, properties []byte) bool {
	return sysFlag&message.FlagCompressed == 0 && !isApart(properties)
}

func isApart(properties []byte) bool {
	if !bytes.Contains(properties, []byte(Property)) { // faster than the walk, and the usual case
		return false
	}
	_, apart := message.Property(properties, Property)
	return apart
}

// Reader restores large bodies. Its fields are the functions that fetch the stored parts.
type Reader struct {
	// Pull returns the first record at or after the location of a piece, or nothing.
	Pull func(context.Context, Piece) ([]byte, error)
	// Get reads from the application's store. [fs.ErrNotExist] says that the body is gone.
	Get func(ctx context.Context, ref string) ([]byte, error)
}

// Open fetches and decompresses the body of a record. Errors: [ErrLost].
func (r Reader) Open(ctx context.Context, body []byte, sysFlag int32, properties []byte) (_ []byte, err error) {
	if isApart(properties) {
		var ref Reference
		if err := json.Unmarshal(body, &ref); err != nil {
			return nil, fmt.Errorf("%w: read where it is: %w", ErrLost, err)
		}
		if body, err = r.fetch(ctx, &ref); err != nil {
			return nil, err
		}
		sysFlag = ref.Flag
	}
	if sysFlag&message.FlagCompressed == 0 {
		return body, nil
	}
	if body, err = compress.Unpack(body, sysFlag); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLost, err)
	}
	return body, nil
}

func (r Reader) fetch(ctx context.Context, ref *Reference) (body []byte, err error) {
	if ref.Size < 0 || ref.Size > compress.MaxSize || len(ref.Pieces) > 1+compress.MaxSize/PieceSize {
		return nil, fmt.Errorf("%w: it is said to have %d bytes in %d pieces, more than allowed", ErrLost, ref.Size, len(ref.Pieces))
	}
	if ref.Ref != "" {
		body, err = r.Get(ctx, ref.Ref)
		if _, large := errors.AsType[*bounded.Error](err); large || errors.Is(err, fs.ErrNotExist) {
			err = errors.Join(ErrLost, err)
		}
		if err != nil {
			return nil, fmt.Errorf("get body %s: %w", ref.Ref, err)
		}
	}
	for i := 0; ref.Ref == "" && i < len(ref.Pieces) && len(body) <= ref.Size; i++ {
		part, err := r.piece(ctx, ref.ID, ref.Pieces[i])
		if err != nil {
			return nil, err
		}
		body = append(slices.Grow(body, ref.Size-len(body)), part...)
	}
	if len(body) != ref.Size {
		return nil, fmt.Errorf("%w: %d bytes are there of %d", ErrLost, len(body), ref.Size)
	}
	return body, nil
}

func (r Reader) piece(ctx context.Context, id string, at Piece) ([]byte, error) {
	stored, err := r.Pull(ctx, at)
	switch {
	case err != nil:
		return nil, fmt.Errorf("get a large body: %w", err)
	case len(stored) == 0:
		return nil, fmt.Errorf("%w: there is nothing at %s/%d, offset %d", ErrLost, at.Broker, at.Queue, at.Offset)
	}
	var rec message.Record
	if _, err := rec.Parse(stored); err != nil {
		return nil, fmt.Errorf("read message: %w", err)
	}
	keys, _ := message.Property(rec.Properties, message.PropertyKeys)
	if int64(rec.QueueOffset) != at.Offset || !slices.Contains(strings.Fields(string(keys)), id) {
		return nil, fmt.Errorf("%w: another message is at %s/%d, offset %d", ErrLost, at.Broker, at.Queue, at.Offset)
	}
	return rec.Body, nil
}
