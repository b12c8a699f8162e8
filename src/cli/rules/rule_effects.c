/* rule_effects.c - finds the rules that have no effect. Whether SPF or DKIM vouches for a sender shows only in their
 * mail, so that is read from the trace. */
#include <inttypes.h>

#include "mail_verdict.h"
#include "mx_hosts.h"
#include "registry_remote.h"
#include "rule_rows.h"
#include "sender_evidence.h"

struct effect_check {
	struct rule_rows *rows;
	struct cluster cluster;

	bool has_filter;
	const char *lacking_frontend; /* one whose mail passes no filter of this release */

	struct sender_evidence evidence[SENDER_EVIDENCE_MAX];
	struct rule_row *row_of[SENDER_EVIDENCE_MAX];
	size_t evidence_count;
};

static bool is_needing_filter(const struct rule_row *row)
{
	return row->action != SENDER_BLOCKED;
}

static void survey_filters(struct effect_check *c, struct registry_txn *t)
{
	for (const struct cluster_node *f = c->cluster.fronts; f < c->cluster.fronts + c->cluster.front_count; f++) {
		const json_t *filter = registry_peek(t, FILTER_RECORDS, bytes_of(f->name));
		const bool receives_mail = filter != NULL || mx_hosts_read(t, bytes_of(f->name)).name[0] != '\0';

		if (filter != NULL)
			c->has_filter = true;
		if (receives_mail && !json_get_flag(filter, "applies_rules"))
			c->lacking_frontend = f->name;
	}
}

static bool mark_unfiltered_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct effect_check *c = arg;
	const struct args *a = c->rows->args;
	const char *outdated = NULL;

	survey_filters(c, t);
	if (registry_has_failed(t, why))
		return false;
	if (c->lacking_frontend != NULL)
		outdated = arena_printf(a->arena,
		                        "the spam filter of %s is missing or outdated, so mail that arrives there "
		                        "escapes this rule; run `roost setup` on that host",
		                        c->lacking_frontend);
	for (struct rule_row *row = c->rows->at; row < c->rows->at + c->rows->count; row++) {
		if (!is_needing_filter(row))
			continue;
		if (!c->has_filter)
			row->no_effect =
				"this rule needs the spam filter that setup installs, and no host has reported one";
		else if (row->networks != NULL &&
		         mail_rules_is_own_domain(t, a->config, sender_entry_domain(row->value)))
			row->no_effect = "this sender now belongs to the site, so no network can vouch for it";
		else if (row->networks != NULL || row->action == SENDER_UNLISTED)
			row->no_effect = outdated;
	}
	return true;
}

void rule_rows_check_filters(struct rule_rows *rows)
{
	struct effect_check c = { .rows = rows };
	bool is_needed = false;
	struct fault ignored;

	for (size_t i = 0; i < rows->count; i++)
		is_needed |= is_needing_filter(&rows->at[i]);
	if (is_needed && cluster_read(rows->args->config, &c.cluster, &ignored))
		(void)registry_remote_once(rows->args->config, mark_unfiltered_rules, &c, &ignored);
	cluster_fini(&c.cluster);
}

/* Whether a rule, perhaps a wider one, admits the sender of ROW from CLIENT. */
static bool is_sender_admitted(const struct args *a, struct registry_txn *t, const struct rule_row *row,
                               const char *client)
{
	const bool is_address = bytes_find(row->value, '@') < row->value.n;
	const char *author = arena_printf(a->arena, "%s%.*s", is_address ? "" : "@", BYTES_FMT(row->value));
	const struct message_facts facts = { .author = bytes_of(author), .client = bytes_of(client) };
	struct mail_judge judge = { .config = a->config, .facts = &facts, .arena = a->arena };
	struct mail_recipient recipient = { 0 };

	if (row->scope.kind == SCOPE_OF_USER)
		recipient.user = row->scope.name;
	else if (row->scope.kind == SCOPE_OF_DOMAIN)
		recipient.address = bytes_of(arena_printf(a->arena, "postmaster@%.*s", BYTES_FMT(row->scope.name)));
	return mail_verdict_decide(&judge, t, &recipient).reason == WHY_ADMITTED;
}

/* One confirmed message shows that the entry works, and the others may then be forgeries. */
static bool mark_unvouched_senders(void *arg, struct registry_txn *t, struct fault *why)
{
	struct effect_check *c = arg;
	const struct args *a = c->rows->args;

	for (size_t i = 0; i < c->evidence_count; i++) {
		const struct sender_evidence *e = &c->evidence[i];
		struct rule_row *row = c->row_of[i];

		if (row->networks != NULL && row->no_effect != NULL)
			continue;
		if (e->unverified == 0 || e->verified > 0 || is_sender_admitted(a, t, row, e->last_unverified_client))
			continue;
		row->last_client = arena_str(a->arena, bytes_of(e->last_unverified_client));
		row->no_effect = arena_printf(
			a->arena,
			"neither SPF nor DKIM has vouched for this sender's recent mail (messages: %" PRIu64
			"). The last came from %s; if that is the sender's own server, allow the "
			"sender with that network, for a domain or the site",
			e->unverified, row->last_client);
	}
	return true;
}

static struct sender_evidence question_about_row(const struct rule_row *row)
{
	struct sender_evidence e = { .sender = row->value };

	if (row->scope.kind == SCOPE_OF_USER)
		e.user = row->scope.name;
	else if (row->scope.kind == SCOPE_OF_DOMAIN)
		e.domain = row->scope.name;
	return e;
}

void rule_rows_check_senders(struct rule_rows *rows)
{
	const struct config *config = rows->args->config;
	struct effect_check c = { .rows = rows };
	struct fault ignored;

	for (size_t i = 0; i < rows->count && c.evidence_count < SENDER_EVIDENCE_MAX; i++) {
		if (rows->at[i].action != SENDER_ALLOWED)
			continue;
		c.row_of[c.evidence_count] = &rows->at[i];
		c.evidence[c.evidence_count++] = question_about_row(&rows->at[i]);
	}
	if (c.evidence_count > 0 && cluster_read(config, &c.cluster, &ignored)) {
		sender_evidence_collect(config, &c.cluster, c.evidence, c.evidence_count);
		(void)registry_remote_once(config, mark_unvouched_senders, &c, &ignored);
	}
	cluster_fini(&c.cluster);
}
