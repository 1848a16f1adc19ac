package grpcapi

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/metaqio/metaq/internal/base/memory"
)

const (
	requestCopies = 3       // as it has arrived, decoded, and in the log's batch
	fieldBytes    = 128     // of memory for each field besides its text
	maxFields     = 1 << 20 // of a request; 1,024 messages with 128 properties each have less than half as many
	pieceBytes    = 1 << 20 // of a large request that are read at a time
)

// rawStream is the part of gRPC's transport stream that tells a request's length before the request is read. gRPC has no option for that.
type rawStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// requestReader reads the requests of a call. A large one first waits for its memory.
type requestReader struct {
	server   *Server
	ctx      context.Context
	stream   rawStream
	streamed bool // the client may send several requests
	header   [5]byte
	memory   *memory.Reservation // of the last request, if that was large
	decode   func(any) error     // read, bound once

	polls       bool            // the call may wait for messages
	waitCtx     context.Context // of such a call with a large request; otherwise nil
	cancelWaits context.CancelFunc
}

var requestReaders sync.Pool

// newRequestReader returns nil if gRPC has to read the call's requests: a program that embeds the server may have registered a compressor.
func (s *Server) newRequestReader(ctx context.Context, streamed bool) *requestReader {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
	if !ok || cmp.Or(stream.RecvCompress(), encoding.Identity) != encoding.Identity {
		return nil
	}
	r, ok := requestReaders.Get().(*requestReader)
	if !ok {
		r = new(requestReader)
		r.decode = r.read
	}
	r.server, r.ctx, r.stream, r.streamed = s, ctx, stream, streamed
	return r
}

func (r *requestReader) close() {
	if r.cancelWaits != nil {
		r.cancelWaits()
	}
	r.memory.Release()
	*r = requestReader{decode: r.decode}
	requestReaders.Put(r)
}

// read reads the next request. The error is a gRPC status, or io.EOF at the end of a client's stream.
func (r *requestReader) read(request any) error {
	r.memory.Release()
	r.memory = nil
	err := r.stream.ReadMessageHeader(r.header[:])
	if err == nil {
		err = r.readBody(request)
	} else if r.streamed && errors.Is(err, io.EOF) {
		return err
	}
	if err == nil && !r.streamed {
		if err = r.stream.ReadMessageHeader(r.header[:]); errors.Is(err, io.EOF) {
			return nil
		}
		err = cmp.Or(err, status.Error(codes.Internal, "the call has more than one request"))
	}
	return callError(err)
}

// callError gives an error of the transport or the budget its gRPC code.
func callError(err error) error {
	switch _, coded := status.FromError(err); {
	case coded:
		return err
	case errors.Is(err, memory.ErrExhausted):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return status.Error(codes.Internal, "the request is incomplete")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Unavailable, err.Error())
}

func (r *requestReader) readBody(request any) error {
	size := int64(binary.BigEndian.Uint32(r.header[1:]))
	switch {
	case r.header[0] != 0:
		return status.Error(codes.Internal, "the request is compressed, but the call names no encoding")
	case size > r.server.maxRequest:
		return status.Errorf(codes.ResourceExhausted, "the request has %d bytes, the limit is %d", size, r.server.maxRequest)
	case size > memory.Free:
		return r.readLarge(request.(proto.Message), int(size)) //nolint:forcetypeassert // all requests are
	}
	data, err := r.stream.Read(int(size))
	if err != nil {
		return err
	}
	defer data.Free()
	return undecodable(encoding.GetCodecV2("proto").Unmarshal(data, request))
}

func (r *requestReader) readLarge(request proto.Message, size int) error {
	r.memory = r.server.beginReservation(r.ctx)
	if err := r.memory.Take(r.ctx, requestCopies*int64(size)); err != nil {
		return err
	}
	whole := make([]byte, size)
	for at := 0; at < size; {
		r.memory.Transfer(pieceBytes)
		piece, err := r.stream.Read(min(size-at, pieceBytes))
		if err != nil {
			return err
		}
		at += piece.CopyTo(whole[at:])
		piece.Free()
	}
	r.memory.Transferred()
	fields := countFields(whole, request.ProtoReflect().Descriptor())
	if fields > maxFields {
		return status.Errorf(codes.ResourceExhausted, "the request has more than %d fields, which is the limit", maxFields)
	}
	if err := r.memory.Take(r.ctx, fieldBytes*int64(fields)); err != nil {
		return err
	}
	if r.polls {
		r.waitCtx, r.cancelWaits = r.memory.UntilNeeded(r.ctx)
	}
	return undecodable(proto.Unmarshal(whole, request))
}

func undecodable(err error) error {
	if err == nil {
		return nil
	}
	return status.Errorf(codes.Internal, "the request cannot be decoded: %v", err)
}

// countFields counts the fields of an encoded message and of those in it, until there are too many. Two bytes can decode to a hundred.
func countFields(encoded []byte, of protoreflect.MessageDescriptor) (count int) {
	for len(encoded) > 0 && count <= maxFields {
		number, kind, n := protowire.ConsumeField(encoded)
		if n < 0 { // the decoder reports it
			break
		}
		if field := of.Fields().ByNumber(number); kind == protowire.BytesType && field != nil && field.Message() != nil {
			_, _, tag := protowire.ConsumeTag(encoded)
			inner, _ := protowire.ConsumeBytes(encoded[tag:])
			count += countFields(inner, field.Message())
		}
		encoded, count = encoded[n:], count+1
	}
	return count
}

// beginReservation starts an empty memory reservation for a call.
func (s *Server) beginReservation(ctx context.Context) *memory.Reservation {
	c := connectionOf(ctx)
	return s.gateway.Memory().Begin(ctx, c.unsigned(ctx).Addr.Addr(), c)
}
