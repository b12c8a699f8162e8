/* push_search.c - finds the accounts that have subscriptions, as a visitor of the walk over the mailboxes. */
#include <stdlib.h>

#include "alloc.h"
#include "background.h"
#include "push_private.h"
#include "work_survey.h"

struct found_account {
	struct push_service *service;
	char *root, *id;
};

static void watch_found_account(void *arg)
{
	struct found_account *a = arg;

	push_service_watch(a->service, bytes_of(a->root), a->id);
	free(a->root);
	free(a->id);
	free(a);
}

void push_search_add(struct push_service *s, struct bytes root, const char *account_id)
{
	struct found_account *a = must_alloc(sizeof(*a));

	*a = (struct found_account){ s, bytes_to_str(root), must_strdup(account_id) };
	loop_post(s->shard->loop, watch_found_account, a);
}

static void find_subscriptions(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct view_attributes it;
	struct attribute of;
	struct mailbox m;

	if (!b->push_service->is_needed || (what != 0 && (what & (STORE_CHANGE_CREATED | STORE_CHANGE_NAME)) == 0))
		return;
	store_view_attributes(v, id, 0, BYTES_LIT(JMAP_RECORDS_USER PUSH_SUBSCRIPTIONS), &it);
	if (view_attributes_next(&it, &of) && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK &&
	    names_is_user_root(m.name)) {
		json_t *record = json_loadb((const char *)of.value.p, of.value.n, JSON_ALLOW_NUL, NULL);

		push_search_add(b->push_service, m.name, json_get_text(record, "account"));
		json_decref(record);
	}
	view_attributes_end(&it);
}

static bool has_subscriptions(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	struct view_attributes it;
	struct attribute of;
	bool has;

	if (what == STORE_CHANGE_MESSAGES || !names_is_user_root(m->name) || names_is_deleted(m->name, NULL, NULL))
		return false;
	store_view_attributes(r->view, m->id, 0, BYTES_LIT(JMAP_RECORDS_USER PUSH_SUBSCRIPTIONS), &it);
	has = view_attributes_next(&it, &of);
	view_attributes_end(&it);
	return has;
}

struct background_job push_search = { .name = "push-search",
	                              .visit = find_subscriptions,
	                              .has_work = has_subscriptions };
