// Package override is the view of the settings that administrators have set over the network.
//
// It folds PutOverride and DeleteOverride, and does not know what names and values mean.
//
// Read under the shard's state lock (shared), changed under it (exclusive).
package override
