package blocks

import (
	"container/list"
	"sync"
)

// Cache keeps the most recently used values up to a number of bytes. The zero value is ready, and any goroutine may use it.
type Cache[K comparable, V any] struct {
	mu    sync.Mutex
	bytes int64
	order list.List // of *item, the most recently used first
	items map[K]*list.Element
}

type item[K comparable, V any] struct {
	key   K
	value V
	bytes int64
}

// Get finds a value, and counts it as used.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.items[key]
	if e == nil {
		return value, false
	}
	c.order.MoveToFront(e)
	return c.itemOf(e).value, true
}

// Find returns the most recently used value that matches, and counts it as used. match must not use the cache.
func (c *Cache[K, V]) Find(match func(K, V) bool) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.order.Front(); e != nil; e = e.Next() {
		if it := c.itemOf(e); match(it.key, it.value) {
			c.order.MoveToFront(e)
			return it.value, true
		}
	}
	return value, false
}

// Put adds a value of the given size, and evicts other values until the cache is within limit. The new value stays even if it alone exceeds
// the limit, because the caller needs it.
func (c *Cache[K, V]) Put(key K, value V, bytes, limit int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items == nil {
		c.items = map[K]*list.Element{}
	}
	if e := c.items[key]; e != nil {
		c.remove(e)
	}
	c.items[key], c.bytes = c.order.PushFront(&item[K, V]{key, value, bytes}), c.bytes+bytes
	for c.bytes > limit && c.order.Len() > 1 {
		c.remove(c.order.Back())
	}
}

// Evict removes the values whose keys match.
func (c *Cache[K, V]) Evict(match func(K) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.items {
		if match(key) {
			c.remove(e)
		}
	}
}

// Bytes is the size of all values.
func (c *Cache[K, V]) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

func (c *Cache[K, V]) remove(e *list.Element) {
	it := c.itemOf(e)
	c.order.Remove(e)
	delete(c.items, it.key)
	c.bytes -= it.bytes
}

func (*Cache[K, V]) itemOf(e *list.Element) *item[K, V] {
	return e.Value.(*item[K, V]) //nolint:forcetypeassert // the list has nothing else
}
