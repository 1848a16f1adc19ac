package cluster

// Disk is the disk of a node's data folder.
type Disk struct {
	Used    int64 `json:"used"` // bytes, by any file
	Free    int64 `json:"free"`
	MaxUse  int   `json:"maxUse"` // the node's disk-max-use and disk-stop-use, in percent
	StopUse int   `json:"stopUse"`
}
