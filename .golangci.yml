# What the compiler, vet and internal/testing/archtest do not see. Run with `make lint`.
version: "2"

run:
  timeout: 15m
  allow-parallel-runners: true # otherwise a run in another checkout of the machine fails this one
  build-tags: [deploy, apache, floods, xa, java, kafka, rabbitmq, streaming, export, torture, archive, scale]

linters:
  default: none
  enable:
    - depguard     # repeats "one package imports a big library" where editors show it
    - errcheck
    - errorlint    # errors are compared with Is and As, wrapped with %w
    - forbidigo    # only the program prints
    - govet
    - ineffassign
    - misspell
    - modernize    # current Go on purpose
    - nilnesserr   # returning a nil error instead of the one that was checked
    - nolintlint   # an exception names its linter and its reason
    - sloglint     # constant messages, named attributes
    - staticcheck
    - testifylint
    - unused

  settings:
    depguard:
      rules:
        raft:
          files: ["!**/internal/storage/raftlog/**"]
          deny:
            - {pkg: go.etcd.io/raft/v3, desc: raft is used only by internal/storage/raftlog}
        pebble:
          files: ["!**/internal/storage/kv/**"]
          deny:
            - {pkg: github.com/cockroachdb/pebble/v2$, desc: the key-value store is used only by internal/storage/kv}
        prometheus:
          files: ["!**/internal/usecases/monitoring/**", "!**/client/prom/**", "!**/internal/base/usage/**"]
          deny:
            - {pkg: github.com/prometheus, desc: packages count with internal/base/stats; internal/usecases/monitoring makes metrics of it, and client/prom of what a client counts}
        program:
          files: ["!**/cmd/**"]
          deny:
            - {pkg: github.com/spf13, desc: flags belong to the program}
            - {pkg: github.com/jedib0t/go-pretty, desc: tables are how the program prints}
        configuration:
          files: ["!**/internal/daemon/**", "!**/test/deploy/**"]
          deny:
            - {pkg: go.yaml.in/yaml, desc: configuration is read in internal/daemon}
        properties:
          files: ["!**/internal/daemon/**", "!**/internal/protocols/classic/administration/**"]
          deny:
            - {pkg: github.com/magiconair/properties, desc: configuration is read in internal/daemon; the classic protocol sends changes of it in this form}
        assertions:
          files: ["$test"]
          deny:
            - {pkg: github.com/stretchr/testify/assert, desc: tests stop at the first wrong thing; use require}
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        # Of a connection that is over, or whose next read or write says the same.
        - (net.Conn).Close
        - (net.Conn).SetDeadline
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
        - (net.Listener).Close
        - (*github.com/metaqio/metaq/internal/protocols/frontend.Conn).Close
        - (*github.com/metaqio/metaq/internal/transport/remoting.Client).Close
        # Of what was only read, or has its changes on the disk already.
        - (*database/sql.Conn).Close
        - (*database/sql.Rows).Close
        - (*github.com/metaqio/metaq/client/outbox/outboxfile.Store).Close
        - golang.org/x/sys/unix.Close
        - golang.org/x/sys/unix.Shutdown
        - (net/http.ResponseWriter).Write
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print(f|ln)?$
          msg: only the program prints, to the streams that its commands have
        - pattern: ^print(ln)?$
          msg: use the logger
    modernize:
      disable:
        - embedlit # a literal may name its embedded type, which shows where the fields belong
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      static-msg: true
      kv-only: false
      no-mixed-args: true
      key-naming-case: snake
    testifylint:
      disable:
        - encoded-compare # clients see bytes: the order of fields counts, and RocketMQ writes maps that are no JSON
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001, -QF1008]

  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [errcheck]
      - path: example_test\.go         # what examples print is checked
        linters: [forbidigo]
      - path: internal/transport/protocol/gen/  # a generator is a program
        linters: [forbidigo]

formatters:
  enable: [gofmt]
