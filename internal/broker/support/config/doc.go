// Package config has the settings of a broker.
// They are replaced as a whole, so one that was read never changes.
package config
