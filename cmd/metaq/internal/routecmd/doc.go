// Package routecmd implements `metaq route`, which changes and shows exchanges and bindings, and publishes to an exchange.
package routecmd
