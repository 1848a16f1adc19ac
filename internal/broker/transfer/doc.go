// Package transfer is the folder of the part of the broker that stores messages that come from elsewhere than a client: imports, salvages
// and spools. It also records backups.
package transfer
