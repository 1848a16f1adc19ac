// Package override is the view (state computed from a shard's log) of the settings that administrators have set over the network.
//
// It applies the log commands PutOverride and DeleteOverride, and does not know what names and values mean.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package override
