package grpcapi

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// transactionID names a half message for any node.
type transactionID struct {
	shard  string
	half   message.Position
	offset message.QueueOffset
	check  bool // the ID is from a check; several clients do not say that they answer one
}

func (t transactionID) String() string {
	return fmt.Sprintf("%d:%d:%t:%s", t.half, t.offset, t.check, t.shard)
}

func parseTransactionID(text string) (transactionID, error) {
	if parts := strings.SplitN(text, ":", 4); len(parts) == 4 {
		half, _ := strconv.ParseInt(parts[0], 10, 64)
		offset, _ := strconv.ParseInt(parts[1], 10, 64)
		t := transactionID{shard: parts[3], half: message.Position(half), offset: message.QueueOffset(offset), check: parts[2] == "true"}
		if t.shard != "" && half >= 0 && offset >= 0 && t.String() == text {
			return t, nil
		}
	}
	return transactionID{}, refuse(v2.Code_INVALID_TRANSACTION_ID, "%.100q is no transaction ID: use the one in the answer to the send, or in the check", text)
}

// EndTransaction commits or rolls back, and answers when that is stored. A repeat succeeds; without a resolution nothing changes.
func (s *Server) EndTransaction(ctx context.Context, r *v2.EndTransactionRequest) (*v2.EndTransactionResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.endTransaction(ctx, r)
	}
	return &v2.EndTransactionResponse{Status: c.status(err)}, nil
}

func (c call) endTransaction(ctx context.Context, r *v2.EndTransactionRequest) error {
	topic, err := c.topic(r.GetTopic())
	if err != nil {
		return err
	}
	id, err := parseTransactionID(r.GetTransactionId())
	if err != nil {
		return err
	}
	end := transactions.EndRequest{Half: id.half, Offset: id.offset, Group: topic, Answer: id.check || r.GetSource() == v2.TransactionSource_SOURCE_SERVER_CHECK}
	switch r.GetResolution() {
	case v2.TransactionResolution_COMMIT:
		end.Decision = entry.Commit
	case v2.TransactionResolution_ROLLBACK:
		end.Decision = entry.Rollback
	case v2.TransactionResolution_TRANSACTION_RESOLUTION_UNSPECIFIED:
	default:
		return refuse(v2.Code_BAD_REQUEST, "the resolution %d is neither COMMIT nor ROLLBACK", r.GetResolution())
	}
	if !c.server.gateway.HasShard(id.shard) {
		return refusal.New(refusal.NoTransaction, "the transaction ID names shard %.100q, which this cluster does not have", id.shard)
	}
	return c.session.End(ctx, id.shard, &end)
}
