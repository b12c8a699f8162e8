/* account_expiry.c - each phase reads one kind of record. References are removed before their account, and its changes
 * after it, so an account that exists has its complete history. */
#include "account_expiry.h"

#include <stdio.h>
#include <string.h>

#include "account_history.h"
#include "change.h"
#include "purge_steps.h"
#include "registry_rules.h"
#include "spent_logouts.h"

#define READS_PER_EXPIRY_STEP 1000
/* A removal involves up to three records. That of an account involves more, and counts as several. */
#define REMOVALS_PER_EXPIRY_STEP 32
#define REMOVALS_PER_ACCOUNT 8

struct expiry_step {
	struct registry_txn *t;
	const struct config *config;
	struct account_expiry *at;
	const char *kind;
	size_t reads, removals;
};

static bool has_expiry_room(const struct expiry_step *s)
{
	return s->reads < READS_PER_EXPIRY_STEP && s->removals < REMOVALS_PER_EXPIRY_STEP;
}

static bool pass_record(struct expiry_step *s, struct bytes name)
{
	(void)snprintf(s->at->after, sizeof(s->at->after), "%.*s", BYTES_FMT(name));
	s->reads++;
	return has_expiry_room(s);
}

/* If it has, the update depends on the account, which a restore may revive. */
static bool has_account_expired(struct expiry_step *s, struct bytes id)
{
	struct account a;

	account_from_record("", registry_peek(s->t, ACCOUNT_RECORDS, id), &a);
	return a.state == ACCOUNT_DELETED && registry_version(s->t, ACCOUNT_RECORDS, id) <= s->at->horizon &&
	       registry_get(s->t, ACCOUNT_RECORDS, id) != NULL;
}

static bool expire_reference(void *arg, struct bytes name, const json_t *record)
{
	struct expiry_step *s = arg;

	if (has_account_expired(s, json_get_bytes(record, "account"))) {
		registry_remove(s->t, s->kind, name);
		s->removals++;
	}
	return pass_record(s, name);
}

struct group_search {
	struct registry_txn *t;
	struct bytes id;
};

static bool uncount_member(void *arg, struct bytes name, struct bytes record)
{
	const struct group_search *g = arg;
	json_t *group;

	if (bytes_search(record, g->id) >= record.n)
		return true;
	group = registry_edit(g->t, GROUP_RECORDS, name);
	if (json_get_number(group, "members") > 0)
		registry_set_number(group, "members", json_get_number(group, "members") - 1);
	return false;
}

static bool expire_membership(void *arg, struct bytes name, const json_t *record)
{
	struct expiry_step *s = arg;
	struct bytes account = name;
	struct group_search group = { s->t, bytes_cut(&account, '/') };

	if (has_account_expired(s, account)) {
		registry_remove(s->t, MEMBER_RECORDS, name);
		registry_list_raw(s->t, GROUP_RECORDS, BYTES_NONE, BYTES_NONE, uncount_member, &group);
		s->removals++;
	}
	return pass_record(s, name);
}

static bool expire_account(void *arg, struct bytes id, const json_t *record)
{
	struct expiry_step *s = arg;
	struct account a;

	if (has_account_expired(s, id) && account_by_id(s->t, id, &a)) {
		if (!purge_remove_account(s->t, &a)) {
			s->removals = REMOVALS_PER_EXPIRY_STEP;
			return false;
		}
		s->removals += REMOVALS_PER_ACCOUNT;
	}
	return pass_record(s, id);
}

static bool expire_change(void *arg, struct bytes name, const json_t *record)
{
	struct expiry_step *s = arg;
	const struct bytes id = json_get_bytes(record, "account");
	struct change c;
	uint64_t number;

	if (!bytes_to_u64(name, s->at->horizon, &number))
		return false;
	if (id.n > 0 && registry_peek(s->t, ACCOUNT_RECORDS, id) == NULL && change_after(s->t, number - 1, &c) &&
	    c.number == number) {
		change_forget(s->t, &c);
		s->removals++;
	}
	return pass_record(s, name);
}

static bool expire_logouts(void *arg, struct bytes name, const json_t *record)
{
	struct expiry_step *s = arg;

	if (registry_version(s->t, s->kind, name) <= s->at->horizon &&
	    spent_logouts_remove(s->t, s->config, name, 0, 0))
		s->removals += REMOVALS_PER_ACCOUNT;
	return pass_record(s, name);
}

/* NULL: such kinds need no phase. */
static registry_list_fn *expiry_visitor(enum registry_in_expiry how)
{
	switch (how) {
	case EXPIRY_KEEPS:
	case EXPIRY_INDIRECT:
	case EXPIRY_WITH_ACCOUNT:
	case EXPIRY_BY_STEP:
		break;
	case EXPIRY_OF_MEMBERSHIPS:
		return expire_membership;
	case EXPIRY_BY_REFERENCE:
		return expire_reference;
	case EXPIRY_OF_ACCOUNT:
		return expire_account;
	case EXPIRY_OF_CHANGES:
		return expire_change;
	case EXPIRY_OF_LOGOUTS:
		return expire_logouts;
	}
	return NULL;
}

/* NULL after the last phase. */
static const struct registry_rules *row_of_expiry_phase(size_t phase)
{
	for (enum registry_in_expiry how = EXPIRY_OF_MEMBERSHIPS; expiry_visitor(how) != NULL; how++) {
		for (size_t i = 0; i < registry_rule_count; i++) {
			if (registry_rule_table[i].life.in_expiry == how && phase-- == 0)
				return &registry_rule_table[i];
		}
	}
	return NULL;
}

void account_expiry_step(struct registry_txn *t, const struct config *config, struct account_expiry *e)
{
	const struct registry_rules *row = row_of_expiry_phase(e->phase);
	struct expiry_step s = { .t = t, .config = config, .at = e, .kind = row->prefix };

	registry_list_all(t, s.kind, BYTES_NONE, bytes_of(e->after), expiry_visitor(row->life.in_expiry), &s);
	if (!has_expiry_room(&s))
		return;
	e->after[0] = '\0';
	if (row_of_expiry_phase(++e->phase) == NULL)
		*e = (struct account_expiry){ 0 };
}
