/* prefetch_names.c - lists of mailboxes: their names first, and then their records and attributes. */
#include "prefetch_private.h"

#define MAX_GAP_IN_IDS 16

/* Mailboxes that were created together have neighbouring ids, and are probed as one range. */
struct id_run {
	mailbox_id_t first, last; /* 0: it is empty */
};

static void end_id_run(struct prefetch *p, struct id_run *run)
{
	const struct index_probe probe = prefetch_probe(p, view_part(p->view, &run->first));

	if (run->first != 0) {
		(void)index_probe_mailboxes(&probe, run->first, untagged(run->last));
		index_probe_mailbox_attributes(&probe, run->first, untagged(run->last));
	}
	run->first = 0;
}

static void add_to_id_run(struct prefetch *p, struct id_run *run, mailbox_id_t id)
{
	if (run->first == 0 || id + MAX_GAP_IN_IDS < run->first || id > run->last + MAX_GAP_IN_IDS) {
		end_id_run(p, run);
		*run = (struct id_run){ id, id };
	}
	run->first = id < run->first ? id : run->first;
	run->last = id > run->last ? id : run->last;
}

/* The names are in memory. */
static void probe_named(struct prefetch *p, struct bytes prefix, struct bytes from, const struct grants_scope *scope,
                        size_t max_names)
{
	struct id_run run = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	store_view_names_from(p->view, prefix, from, &it);
	it.scope = scope;
	for (size_t i = 0; i < max_names && view_names_next(&it, &name, &id); i++)
		add_to_id_run(p, &run, id);
	view_names_end(&it);
	end_id_run(p, &run);
}

void prefetch_tree(struct prefetch *p, struct bytes prefix, size_t max_names)
{
	bool has_names = true;

	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		has_names = index_probe_names(&probe, prefix) && has_names;
	}
	if (has_names)
		probe_named(p, prefix, BYTES_NONE, NULL, max_names);
}

void prefetch_names_from(struct prefetch *p, struct bytes from, size_t count)
{
	bool has_names = true;

	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		has_names = index_probe_names_from(&probe, from, count) && has_names;
	}
	if (has_names)
		probe_named(p, BYTES_NONE, from, NULL, count);
}

bool prefetch_first_name(struct prefetch *p, struct bytes from)
{
	bool has_name = true;

	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		has_name = index_probe_first_name(&probe, from) && has_name;
	}
	return has_name;
}

/* Without a SCOPE, what is needed to make one. */
static bool probe_scope(struct prefetch *p, const struct names *names, const struct grants_scope *scope)
{
	bool is_present = true;

	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		if (scope == NULL ? !index_probe_groups(&probe, names)
		                  : !index_probe_scope(&probe, scope, PREFETCH_MAX_NAMES))
			is_present = false;
	}
	return is_present;
}

void prefetch_listable(struct prefetch *p, const struct names *names)
{
	const struct grants_scope *scope;
	struct arena a = { 0 };

	if (!probe_scope(p, names, NULL))
		return;
	scope = store_view_scope(p->view, names, &a);
	if (scope == NULL)
		prefetch_tree(p, BYTES_NONE, PREFETCH_MAX_NAMES);
	else if (probe_scope(p, names, scope))
		probe_named(p, BYTES_NONE, BYTES_NONE, scope, PREFETCH_MAX_NAMES);
	arena_fini(&a);
}

static void probe_subscribed(struct prefetch *p, const struct store_view *home, struct bytes user)
{
	struct id_run run = { 0 };
	struct index_scan scan;
	struct bytes owner, name;

	index_scan_subscriptions(home->txn, user, BYTES_NONE, &scan);
	for (size_t i = 0; i < PREFETCH_MAX_NAMES && index_next_subscription(&scan, &owner, &name); i++) {
		for (const struct store_view *part = p->view; part != NULL; part = part->next) {
			const struct index_probe probe = prefetch_probe(p, part);
			mailbox_id_t id;

			if (index_probe_name(&probe, name) && index_name(part->txn, name, &id) == KV_OK)
				add_to_id_run(p, &run, tagged(part->number, id));
		}
	}
	index_scan_close(&scan);
	end_id_run(p, &run);
}

void prefetch_subscriptions(struct prefetch *p, struct bytes user)
{
	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		if (index_probe_subscriptions(&probe, user))
			probe_subscribed(p, part, user);
	}
}
