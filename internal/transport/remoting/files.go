package remoting

// diskFiles returns how many of the process's file descriptors are reserved for storage, which has to open segments and views while
// connections are open. At most half are reserved.
func diskFiles(files int) int { return min(files/2, max(files/8, 1024)) }

// connLimit is how many connections there may be at a time.
type connLimit struct {
	wanted, max int
	by          string // what max comes from
}

// SetMaxConns replaces Options.MaxConns; open connections stay. A value above what the process's file limit allows is lowered, and that is
// logged.
func (srv *Server) SetMaxConns(n int) {
	if old := srv.limit.Load(); old != nil && old.wanted == n {
		return
	}
	limit, files := connLimit{n, n, "max-connections"}, maxFiles()
	if possible := files - diskFiles(files); files > 0 && possible < n {
		srv.opts.Log.Info("fewer connections than max-connections are possible, because the process may open too few files; raise that limit (ulimit -n, LimitNOFILE of systemd)",
			"max_connections", n, "possible", possible, "open_files", files)
		limit.max, limit.by = possible, "open files of the process (ulimit -n, LimitNOFILE)"
	}
	srv.limit.Store(&limit)
}
