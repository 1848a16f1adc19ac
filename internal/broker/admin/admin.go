package admin

import (
	"github.com/metaqio/metaq/internal/broker/archiving"
	"github.com/metaqio/metaq/internal/broker/audit"
	"github.com/metaqio/metaq/internal/broker/branches"
	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/letters"
	"github.com/metaqio/metaq/internal/broker/lite"
	"github.com/metaqio/metaq/internal/broker/metrics"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/broker/pulling"
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/retention"
	"github.com/metaqio/metaq/internal/broker/retries"
	"github.com/metaqio/metaq/internal/broker/search"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/broker/timers"
	"github.com/metaqio/metaq/internal/broker/transactions"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// Features are what administrators look into and give orders to.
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
	Archive      *archiving.Service
	Retries      *retries.Service
	Records      *records.Store
	Letters      *letters.Ledger
	Audit        *audit.Trail
	Windows      *dedup.View
}

// Admin administers a broker for one caller, whom the log names with each change. All methods may block.
type Admin struct {
	f      *Features
	caller *clients.Caller
}

// For gives the administration to a caller.
func (f *Features) For(c *clients.Caller) *Admin { return &Admin{f, c} }
