package collect

// checkEntries stops a run in which a wrong index entry may hide a needed chunk, whose pack would then count as garbage.
func (r *Run) checkEntries() error {
	if r.marks.unindexed.Len() == 0 {
		return nil
	}
	for i := range r.view.Refs() {
		wrong, err := r.view.WrongEntries(i)
		if err != nil {
			return err
		}
		if len(wrong) > 0 {
			return stop(ErrUnreadable, "the index entry of %s is wrong, and needs a repair", r.relative(object(wrong[0])))
		}
	}
	return nil
}
