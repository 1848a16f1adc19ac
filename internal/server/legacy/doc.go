// Package legacy lets nodes of the release e55e5b8, and of earlier commits, work in one cluster with this one during a rolling upgrade.
package legacy
