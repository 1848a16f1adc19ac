// Package config defines the settings of a broker. A [Config] is replaced as a whole, so a value that was read never changes.
package config
