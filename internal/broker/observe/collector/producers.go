package collector

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// defaultProducerGroups are those that client libraries use if an application names none, so many applications share them.
var defaultProducerGroups = []string{"metaq-producer", "DEFAULT_PRODUCER"}

// producerUsers lists, by producer group, the users whose clients are connected with it.
func (s *Sampler) producerUsers() map[string][]string {
	if s.src.Store.Config().Authentication == config.AuthenticationOff {
		return nil
	}
	users := map[string][]string{}
	for group, producers := range s.src.Clients.AllProducers() {
		if admission.IsToolProducer([]byte(group)) || slices.Contains(defaultProducerGroups, group) {
			continue
		}
		for _, p := range producers {
			if user := p.Identity().User; user != "" && !slices.Contains(users[group], user) {
				users[group] = append(users[group], user)
			}
		}
	}
	return users
}

// producerGroups reads the producer groups of connected clients.
func (s *Sampler) producerGroups() (list []sample.ProducerGroup) {
	for _, g := range s.src.Senders.ProducerGroups() {
		list = append(list, sample.ProducerGroup{Name: g.Name, Members: g.Members, Messages: g.Messages, Bytes: g.Bytes})
	}
	return list
}
