/* push_search.c - finds the accounts that have subscriptions, on a pool thread. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "jmap_records.h"
#include "push_private.h"
#include "push_service.h"
#include "registry_txn.h"
#include "view_scripts.h"

#define PUSH_SCAN_MS 10 /* in one view */
#define PUSH_SEARCH_RETRY_MS 200

/* A search of some mailboxes, or of all that have attributes. */
struct push_search {
	struct push_service *service;
	struct buffer mailboxes; /* their ids */
	bool is_scan;
	mailbox_id_t scanned; /* a scan continues after this one; 0 at its start and at its end */
	json_t *found;        /* [root, account id] */
	bool has_failed;
	struct timer *retry;
};

static void examine_for_subscriptions(struct push_search *search, struct store_view *v, mailbox_id_t id)
{
	struct view_attributes it;
	struct attribute of;
	struct mailbox m;
	struct fault why;

	store_view_attributes(v, id, 0, BYTES_LIT(JMAP_RECORDS_USER PUSH_SUBSCRIPTIONS), &it);
	if (view_attributes_next(&it, &of) && store_view_mailbox_by_id(v, id, &m, &why) == STORE_OK &&
	    names_is_user_root(m.name)) {
		json_t *record = json_loadb((const char *)of.value.p, of.value.n, JSON_ALLOW_NUL, NULL);

		(void)json_array_append_new(search->found,
		                            json_pack("[o,s]", json_stringn_nocheck((const char *)m.name.p, m.name.n),
		                                      registry_text(record, "account")));
		json_decref(record);
	}
	view_attributes_end(&it);
}

static void search_for_subscriptions(void *arg)
{
	struct push_search *search = arg;
	const uint64_t until_ms = clock_mono_ms() + PUSH_SCAN_MS;
	const mailbox_id_t *ids = (const void *)search->mailboxes.p;
	struct fault why;
	struct store_view *v = backend_view(search->service->backend, &why);

	search->has_failed = v == NULL;
	if (v == NULL)
		return;
	for (size_t i = 0; i < search->mailboxes.n / sizeof(*ids); i++)
		examine_for_subscriptions(search, v, ids[i]);
	while (search->is_scan && (search->scanned = store_view_next_with_attributes(v, search->scanned)) != 0) {
		examine_for_subscriptions(search, v, search->scanned);
		if (clock_mono_ms() >= until_ms)
			break;
	}
	store_view_close(&v);
}

static void start_push_search(void *arg);

static void retry_push_search(void *arg)
{
	struct push_search *search = arg;
	struct loop *loop = search->service->shard->loop;

	timer_free(&search->retry);
	start_push_search(search);
	loop_release(loop);
}

static void adopt_push_search(void *arg)
{
	struct push_search *search = arg;
	struct push_service *s = search->service;

	for (size_t i = 0; i < json_array_size(search->found); i++) {
		const json_t *pair = json_array_get(search->found, i);

		push_service_watch(s, jmap_bytes(json_array_get(pair, 0)), json_string_value(json_array_get(pair, 1)));
	}
	(void)json_array_clear(search->found);
	if (!s->is_serving || s->is_stopping || (!search->has_failed && search->scanned == 0)) {
		json_decref(search->found);
		buffer_fini(&search->mailboxes);
		free(search);
	} else if (search->has_failed) {
		loop_hold(s->shard->loop);
		search->retry = timer_new(s->shard->loop, retry_push_search, search);
		timer_start(search->retry, PUSH_SEARCH_RETRY_MS, 0);
	} else {
		loop_work(s->shard->loop, search_for_subscriptions, adopt_push_search, search);
	}
}

static void start_push_search(void *arg)
{
	struct push_search *search = arg;

	if (search->service->is_stopping)
		adopt_push_search(search);
	else
		loop_work(search->service->shard->loop, search_for_subscriptions, adopt_push_search, search);
}

static struct push_search *new_push_search(struct push_service *s)
{
	struct push_search *search = must_alloc(sizeof(*search));

	*search = (struct push_search){ .service = s, .found = json_array() };
	return search;
}

void push_service_changed(struct push_service *s, size_t partition, const struct store_changes *changes)
{
	struct push_search *search = NULL;

	for (size_t i = 0; s->is_needed && s->is_serving && !s->is_stopping && i < changes->n; i++) {
		const mailbox_id_t id = tagged(partition, changes->of[i].mailbox);

		if ((changes->of[i].what & (STORE_CHANGE_CREATED | STORE_CHANGE_NAME)) == 0)
			continue;
		search = search != NULL ? search : new_push_search(s);
		buffer_add(&search->mailboxes, bytes_make(&id, sizeof(id)));
	}
	if (search != NULL)
		loop_post(s->shard->loop, start_push_search, search);
}

void push_search_add(struct push_service *s, struct bytes root, const char *account_id)
{
	struct push_search *search = new_push_search(s);

	(void)json_array_append_new(search->found,
	                            json_pack("[o,s]", json_stringn_nocheck((const char *)root.p, root.n), account_id));
	loop_post(s->shard->loop, adopt_push_search, search);
}

void push_search_all(struct push_service *s)
{
	struct push_search *search = new_push_search(s);

	search->is_scan = true;
	loop_post(s->shard->loop, start_push_search, search);
}
