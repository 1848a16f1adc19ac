package sample

import "time"

// Archive is the status of a shard's archive. Only the leader reports pending uploads and problems.
type Archive struct {
	Topics         int           // that have been archived
	Bytes, Objects int64         // that have not expired
	Expired        int64         // objects in their grace period
	Waiting        time.Duration // since the oldest segment with messages to upload was filled
	Holds          bool          // retention waits for an upload
	Unowned        bool          // the problem is that the shard does not own its objects
	Problem        string        // why the last upload, deletion or read has failed
}
