// Package override is the view of the settings that administrators have set over the network.
//
// It folds PutOverride and DeleteOverride, and does not know what names and values mean.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package override
