package inflight

// TryAcquire is Acquire without waiting.
func (w *Window) TryAcquire() bool { return w.tryAcquire() == nil }
