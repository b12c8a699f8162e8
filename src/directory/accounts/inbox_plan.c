/* inbox_plan.c - the rules that bind accounts to INBOXes.
 *
 * A rename or deletion without a job changes only the account. It gets no change record, because nothing keeps the name
 * from being reused before every partition has applied one. */
#include "inbox_plan.h"

#include <string.h>

#include "change.h"
#include "clock.h"
#include "forgetting.h"
#include "job_log.h"
#include "location.h"
#include "missing.h"
#include "names.h"

bool inbox_owner(struct bytes mailbox, struct buffer *to)
{
	const struct names any = { 0 };

	return names_owner(&any, mailbox, to);
}

void inbox_name(struct bytes user, bool has_domains, struct buffer *to)
{
	const size_t at = has_domains ? bytes_rfind(user, '@') : user.n;

	if (at < user.n) {
		buffer_add(to, bytes_from(user, at + 1));
		buffer_add_u8(to, '!');
	}
	buffer_add_str(to, "user.");
	for (size_t i = 0; i < at; i++)
		buffer_add_u8(to, user.p[i] == '.' ? '^' : user.p[i]);
}

static bool has_had_job(struct registry_txn *t, struct bytes user)
{
	return registry_version(t, BUSY_RECORDS, user) != 0;
}

/* The tombstone that shows a job may have been forgotten. */
static bool is_untouched_by_jobs(struct registry_txn *t, const struct account *a, struct bytes user)
{
	return a->generation == 1 && !has_had_job(t, user) && a->created_us >= forgetting_proposal(t);
}

/* A Roost server also deletes the record when it repeats an old job after a restore, and when an XFER is undone.
 * Neither ends the account. */
static enum inbox_action without_inbox(struct registry_txn *t, const struct inbox_facts *f, const struct account *a,
                                       bool is_missing)
{
	struct account other;

	if (f->events.is_deleted && !is_missing &&
	    (f->events.is_announced || f->home.is_foreign || is_untouched_by_jobs(t, a, f->user)))
		return f->new_user.n > 0 && !account_by_exact_name(t, f->new_user, &other) ? INBOX_RENAME
		                                                                           : INBOX_DELETE;
	return f->home.is_complete && !is_missing ? INBOX_MARK_MISSING : INBOX_KEEP;
}

static bool is_at_home(const struct record *inbox, const struct account *a)
{
	const struct location at = location_of(inbox->location);

	return location_same_server(at.server, bytes_of(a->server)) &&
	       (at.partition.n == 0 || bytes_equal_str(at.partition, a->partition));
}

static enum inbox_action with_inbox(struct registry_txn *t, const struct inbox_facts *f, const struct account *a,
                                    bool is_missing)
{
	const struct location at = location_of(f->record.location);

	if (is_missing)
		return INBOX_SET_HOME;
	if (location_same_server(at.server, bytes_of(a->server)))
		return is_at_home(&f->record, a) ? INBOX_KEEP : INBOX_SET_HOME;
	/* The second case is an XFER during which the mupdate server failed. */
	return f->events.is_activated || (f->home.is_foreign && !f->server.is_foreign && !has_had_job(t, f->user))
	               ? INBOX_SET_HOME
	               : INBOX_KEEP;
}

static enum inbox_action choose(struct registry_txn *t, const struct inbox_facts *f, const struct account *a)
{
	const bool exists = f->record.state == RECORD_ACTIVE && (f->server.is_reported || f->events.is_activated);
	const bool is_missing = a != NULL && registry_get(t, MISSING_RECORDS, bytes_of(a->id)) != NULL;

	if (registry_get(t, BUSY_RECORDS, f->user) != NULL)
		return INBOX_KEEP;
	if (a == NULL || a->state == ACCOUNT_EMPTY)
		return exists ? INBOX_ADOPT : INBOX_KEEP;
	if (a->state == ACCOUNT_NEW)
		return is_missing ? INBOX_UNMARK : INBOX_KEEP;
	if (f->record.state == RECORD_NONE)
		return without_inbox(t, f, a, is_missing);
	return exists ? with_inbox(t, f, a, is_missing) : INBOX_KEEP;
}

static bool is_settled(struct registry_txn *t, const struct record *inbox, const struct account *a)
{
	if (a == NULL || a->state == ACCOUNT_EMPTY)
		return inbox->state == RECORD_NONE;
	if (a->state == ACCOUNT_NEW)
		return true;
	if (registry_get(t, MISSING_RECORDS, bytes_of(a->id)) != NULL)
		return inbox->state == RECORD_NONE;
	return inbox->state == RECORD_ACTIVE && is_at_home(inbox, a);
}

/* Returns A, filled with the account, or NULL. */
static struct account *read_versions(struct registry_txn *t, struct bytes user, struct account *a, uint64_t versions[3])
{
	const bool has_account = account_by_exact_name(t, user, a);

	(void)registry_get(t, BUSY_RECORDS, user); /* so that an update depends on it */
	versions[0] = registry_version(t, NAME_RECORDS, user);
	versions[1] = registry_version(t, BUSY_RECORDS, user);
	versions[2] = has_account ? registry_version(t, ACCOUNT_RECORDS, bytes_of(a->id)) : 0;
	return has_account ? a : NULL;
}

struct inbox_plan inbox_plan_make(struct registry_txn *t, const struct inbox_facts *facts)
{
	struct inbox_plan plan = { .facts = *facts };
	struct account account;
	const struct account *a = read_versions(t, facts->user, &account, plan.versions);

	plan.action = choose(t, facts, a);
	plan.is_settled = plan.action == INBOX_KEEP && is_settled(t, &facts->record, a);
	return plan;
}

static void adopt(struct registry_txn *t, const struct inbox_facts *f, struct account *a)
{
	const struct location at = location_of(f->record.location);
	struct account created;

	if (a == NULL) {
		a = &created;
		account_create(t, f->user, a);
		if (!f->events.is_activated)
			registry_set_number(account_edit(t, a), "created", 0);
	}
	account_set_home(t, a, at.server, at.partition);
	account_set_state(t, a, ACCOUNT_ACTIVE);
}

static void set_home(struct registry_txn *t, const struct inbox_facts *f, struct account *a)
{
	const struct location at = location_of(f->record.location);
	const char *source = registry_copy(t, bytes_of(a->server));

	account_set_home(t, a, at.server, at.partition);
	account_unmark_missing(t, a);
	if (f->home.is_foreign && strcmp(source, a->server) != 0)
		change_add(t, &(struct change){ .kind = CHANGE_MOVE,
		                                .account = a->id,
		                                .mailbox = registry_copy(t, f->mailbox),
		                                .source = source,
		                                .server = a->server,
		                                .partition = a->partition });
}

bool inbox_plan_apply(struct registry_txn *t, const struct inbox_plan *plan, struct fault *why)
{
	const struct inbox_facts *f = &plan->facts;
	struct account account;
	uint64_t versions[3];
	struct account *a = read_versions(t, f->user, &account, versions);

	if (memcmp(versions, plan->versions, sizeof(versions)) != 0 || choose(t, f, a) != plan->action)
		return fault_set(why, FAULT_TRANSIENT, "the account has changed");
	switch (plan->action) {
	case INBOX_ADOPT:
		adopt(t, f, a);
		break;
	case INBOX_SET_HOME:
		set_home(t, f, a);
		break;
	case INBOX_MARK_MISSING:
		registry_set_number(registry_edit(t, MISSING_RECORDS, bytes_of(a->id)), "since",
		                    (uint64_t)clock_wall_us());
		break;
	case INBOX_UNMARK:
		account_unmark_missing(t, a);
		break;
	case INBOX_RENAME:
		account_set_name(t, a, f->new_user);
		break;
	case INBOX_DELETE:
		account_set_state(t, a, ACCOUNT_DELETED);
		break;
	case INBOX_KEEP:
		break;
	}
	return true;
}
