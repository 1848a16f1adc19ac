// Package filter decides which messages match a subscription. It neither reads messages nor tracks subscribers.
//
// The main type is [Filter], a parsed expression of one of two types:
//
//   - TAG: "*", or tags joined by "||". Matching has two stages. [Filter.MatchTag] checks the 32-bit hash in the queue index. On a hit,
//     [Filter.MatchProperties] checks the tag itself, so a hash collision lets no wrong message through.
//   - SQL92: a condition over the message's properties; see package sql. Only [Filter.MatchProperties] evaluates the condition.
//
// A [Parser] parses expressions and caches recent SQL92 ones, because the same expressions arrive with every heartbeat of every group
// member, and with every pull of some clients. A Parser is safe for concurrent use. The package starts no goroutines.
package filter
