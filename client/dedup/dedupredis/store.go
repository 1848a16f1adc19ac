package dedupredis

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
)

// Store is a dedup.Store in Redis. It is safe for concurrent use.
type Store struct {
	r      redis.Scripter
	prefix string
	keep   time.Duration
}

var _ dedup.Store = (*Store)(nil)

// Option configures a [Store].
type Option func(*Store)

// Prefix sets the prefix of all keys. Default: "metaq:dedup:".
func Prefix(text string) Option { return func(s *Store) { s.prefix = text } }

// Keep sets how long the store remembers a handled message. A duplicate that arrives later is handled again, and duplicates are possible
// for as long as the topic retains the message. Default: a week.
func Keep(d time.Duration) Option { return func(s *Store) { s.keep = d } }

// New creates a store that uses any go-redis client: single server, Sentinel or cluster.
func New(r redis.Scripter, opts ...Option) (*Store, error) {
	s := &Store{r: r, prefix: "metaq:dedup:", keep: 7 * 24 * time.Hour}
	for _, set := range opts {
		set(s)
	}
	switch {
	case r == nil:
		return nil, fmt.Errorf("dedupredis: %w: it needs a client", client.ErrInvalid)
	case s.keep < time.Millisecond:
		return nil, fmt.Errorf("dedupredis: %w: option Keep: %v is less than 1 ms", client.ErrInvalid, s.keep)
	}
	return s, nil
}

// The Lua scripts of Claim, Finish and Release. The value of a Redis key is "done" for a handled message. For a leased message it is the
// lease owner's ID and the lease duration in ms, as in OWNER@30000; earlier releases wrote only OWNER. If a key's time to live exceeds that
// duration, the clock of Redis was set back, and the claim script resets the time to live to the duration.
var (
	claimScript = redis.NewScript(`
local has = redis.call('GET', KEYS[1])
if has == 'done' then return 1 end
local holder, lease = string.match(has or '', '^(.*)@(%d+)$')
if has and (holder or has) ~= ARGV[1] then
	if lease and redis.call('PTTL', KEYS[1]) > tonumber(lease) then redis.call('PEXPIRE', KEYS[1], lease) end
	return 2
end
redis.call('SET', KEYS[1], ARGV[1] .. '@' .. ARGV[2], 'PX', ARGV[2])
return 0`)
	finishScript  = redis.NewScript(`return redis.call('SET', KEYS[1], 'done', 'PX', ARGV[1])`)
	releaseScript = redis.NewScript(`
local has = redis.call('GET', KEYS[1])
if has and has ~= 'done' and (string.match(has, '^(.*)@%d+$') or has) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return 0`)
)

// Claim implements dedup.Store.
func (s *Store) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	n, err := claimScript.Run(ctx, s.r, []string{s.prefix + work}, holder, max(lease.Milliseconds(), 1)).Int()
	if err != nil {
		return dedup.Taken, fmt.Errorf("ask Redis: %w", err)
	}
	return [...]dedup.State{dedup.Mine, dedup.Done, dedup.Taken}[n], nil
}

// Finish implements dedup.Store.
func (s *Store) Finish(ctx context.Context, work, _ string) error {
	if err := finishScript.Run(ctx, s.r, []string{s.prefix + work}, s.keep.Milliseconds()).Err(); err != nil {
		return fmt.Errorf("tell Redis: %w", err)
	}
	return nil
}

// Release implements dedup.Store.
func (s *Store) Release(ctx context.Context, work, holder string) error {
	if err := releaseScript.Run(ctx, s.r, []string{s.prefix + work}, holder).Err(); err != nil {
		return fmt.Errorf("tell Redis: %w", err)
	}
	return nil
}
