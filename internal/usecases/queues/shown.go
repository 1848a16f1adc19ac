package queues

import (
	"net/url"
	"strconv"
	"strings"
)

// shown returns the settings that apply, under the names of RabbitMQ's arguments.
func (s *Settings) shown() map[string]string {
	all := map[string]string{}
	for name, limit := range map[string]*int64{
		"x-message-ttl": s.MessageTTL, "x-expires": s.Expires, "x-max-length": s.MaxLength, "x-max-length-bytes": s.MaxBytes,
		"x-delivery-limit": s.DeliveryLimit, "x-consumer-timeout": s.AckTimeout,
	} {
		if limit != nil {
			all[name] = strconv.FormatInt(*limit, 10)
		}
	}
	if s.KeepRejected {
		all["x-overflow"] = "reject-publish-dlx"
	} else if s.RejectPublish {
		all["x-overflow"] = "reject-publish"
	}
	if s.SingleActive {
		all["x-single-active-consumer"] = "true"
	}
	if s.MaxPriority > 0 {
		all["x-max-priority"] = strconv.Itoa(int(s.MaxPriority))
	}
	if to := s.DeadLetters; to != nil {
		all["x-dead-letter-exchange"] = to.Exchange
		if to.RoutingKey != nil {
			all["x-dead-letter-routing-key"] = *to.RoutingKey
		}
	}
	return all
}

// Flags names the flags with which the queue was declared.
func (s *Summary) Flags() (list []string) {
	add := func(set bool, flag string) {
		if set {
			list = append(list, flag)
		}
	}
	add(s.Durable, "durable")
	add(s.Exclusive, "exclusive")
	add(s.AutoDelete, "auto-delete")
	return list
}

// DeclaredExchange returns the virtual host and the name by which clients know a stored exchange. ok is false if that is the stored name in
// the default host, or if the stored name ends with a hash.
func DeclaredExchange(stored string) (host, name string, ok bool) {
	host, name, hasHost := strings.Cut(strings.TrimPrefix(stored, guardPrefix), hostSeparator)
	if !hasHost {
		host, name = DefaultHost, host
	}
	host, _ = url.PathUnescape(host) // after an error, the comparison fails
	name, _ = url.PathUnescape(name)
	return host, name, name != stored && StoredExchange(host, name) == stored
}
