package admin

import (
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// Features lists the services of a shard that administrative operations read and change.
type Features struct {
	Store        *store.Store
	Registry     *registry.Registry
	Clients      *clients.Table
	Meters       *metrics.Meters
	Search       *search.Service
	Pulling      *pulling.Service
	Popping      *popping.Service
	Lite         *lite.Service
	Timers       *timers.Service
	Transactions *transactions.Service
	Branches     *branches.Service
	Retention    *retention.Service
	Missed       *missed.Ledger
	Archive      *archiving.Service
	Retries      *retries.Service
	Records      *records.Store
	Letters      *letters.Ledger
	Audit        *audit.Trail
	Windows      *dedup.View
	// Guard and OrderCheck are set on the control shard, before the first request.
	Guard      Guard
	OrderCheck OrderCheck
}

// Admin runs administrative operations for one caller, whose name is logged with each change. All methods may block.
type Admin struct {
	f      *Features
	caller *clients.Caller
	// counted says that the caller has already refused or discarded what its changes of topics would lose.
	counted bool
	// discards says that the caller gives up the order of keys where a change cannot keep it.
	discards bool
	atOnce   bool // see AtOnce
}

// For returns an Admin that acts on behalf of the caller c.
func (f *Features) For(c *clients.Caller) *Admin { return &Admin{f: f, caller: c} }
