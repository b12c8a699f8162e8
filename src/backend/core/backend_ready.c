/* backend_ready.c - the conditions of a backend (readiness.h). A master admits clients as soon as it is safe, so that
 * a failover waits for nothing else. It is ready only when it has also finished its start. */
#include "backend_private.h"

#include "holds.h"
#include "registry.h"
#include "role.h"

void backend_conditions(void *arg, struct readiness *r)
{
	struct backend *b = arg;
	const struct local_member *m;
	bool is_master, has_term, owes_report, owes_level;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	m = atomic_load(&b->local_member);
	is_master = m != NULL && member_may_serve(m);
	/* A script may start the next member of a new server only when this one is ready. */
	has_term = is_master || (m != NULL && (member_follows_master(m) || member_awaits_first_members(m)));
	owes_report = is_master && member_owes_first_report(m);
	owes_level = is_master && member_owes_level(m);
	(void)pthread_rwlock_unlock(&b->member_lock);

	readiness_require(r, GATE_CLIENTS, "master", is_master, "it is not the master");
	readiness_require(r, GATE_READY, "term", has_term, "it neither is the master nor follows one");
	readiness_require(r, GATE_CLIENTS | GATE_READY, "changes", !is_master || !holds_everything(b->holds),
	                  "it does not know yet which users were renamed, deleted or moved");
	readiness_require(r, GATE_READY, "accounts", !role_awaits_registry(b->role),
	                  "it is waiting for the accounts from the mupdate server");
	/* Until then it would keep no deleted folder, and rename only the mailboxes of a user. */
	readiness_require(r, GATE_READY, "format", !owes_level, "it has not raised its format level yet");
	/* A report needs the registry, and the lack of that has its own alarms. */
	readiness_require(r, GATE_READY, "report", !owes_report || !registry_is_current(),
	                  "it has not reported its mailboxes to the mupdate server yet");
}

bool backend_may_serve(struct backend *b)
{
	return readiness_check(backend_conditions, b, GATE_CLIENTS);
}
