package repair

// isLossAccepted reports whether Options.AcceptLoss names the loss in the plan. The caller holds the write lock.
//
// Earlier releases may have asked for another number, and scripts may still pass it. A plan under their rules finds that number, so
// that no other one is accepted. Releases up to 1.2.0 also never assumed that a replica is a state.
func (g *gatherer) isLossAccepted() (bool, error) {
	accepted := g.options.AcceptLoss
	if accepted == g.plan.LossN {
		return true, nil
	}
	if accepted == 0 {
		return false, nil
	}
	for _, distrustsReplicas := range []bool{false, true} {
		old := gathererFor(g.ctx, g.fsys, g.plan.Path, g.options, g.report)
		old.db.hasOldRules, old.distrustsReplicas = true, distrustsReplicas
		if err := old.rehearse(); err != nil {
			return false, err
		}
		if accepted == old.plan.LossN {
			return true, nil
		}
	}
	return false, nil
}
