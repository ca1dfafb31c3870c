// Package replicas plans and places the replicas of disks, and applies the commands of replicas, repositories, stores
// and bandwidth limits. It ends the operations that wait for replicas.
package replicas

import "loggia/fsm/machine/internal/apply"

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(limitPut),
	apply.Handle(limitRemove),
	apply.Handle(transferPause),
	apply.Handle(transferResume),
	apply.Handle(regionPause),
	apply.Handle(distancePut),
	apply.Handle(distanceRemove),

	apply.Handle(repositoryClaim),
	apply.Handle(repositoryRelease),
	apply.Handle(repositorySweep),
	apply.Handle(repositoryAsk),
	apply.Handle(repositoryWorking),
	apply.Handle(repositoryFence),

	apply.Handle(expireOperations),

	apply.Handle(replicaAdopt),
	apply.Handle(repositoryDoubt),

	apply.Handle(replicaClaim),
	apply.Handle(replicaCheckpoint),
	apply.Handle(replicaComplete),
	apply.Handle(replicaFail),
	apply.Handle(replicaRelease),
	apply.Handle(replicaMarkLost),
	apply.Handle(expireClaims),

	apply.Handle(repositoryCompact),
	apply.Handle(repositoryCondemn),
	apply.Handle(repositorySwept),
	apply.Handle(repositoryRemove),

	apply.Handle(repositoryChecked),
	apply.Handle(replicaDamaged),
	apply.Handle(replicaRepaired),
	apply.Handle(replicaReadBack),

	apply.Handle(storePut),
	apply.Handle(storeSetState),
	apply.Handle(storeRemove),
	apply.Handle(storeDrain),
	apply.Handle(regionSpread),
	apply.Handle(storesServed),
}
