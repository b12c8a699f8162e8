/* user_page.c - the registry finds the users, and the masters add their figures. A page in the order of names needs
 * the figures of its own users. Any other order needs those of all, and its cursor is "FIGURE NAME". Reversed names
 * have such a cursor too, with an empty figure. */
#include "user_page.h"

#include <stdlib.h>
#include <string.h>

#include "imap_admin.h"
#include "route_values.h"
#include "user_search.h"
#include "user_usage.h"
#include "user_view.h"

/* A server that hangs must not keep the list from being shown. */
#define PAGE_PATIENCE_MS 5000
#define ALL_PATIENCE_MS 15000

struct user_page {
	struct api_call *call;
	struct arena arena;
	enum user_order order;
	bool is_reversed;
	struct found_user *users;
	size_t count, total;
	struct user_usages usages;
	struct fault problem; /* of the last server that has failed */
};

/* With ARE_NAMED, each server is asked only for the first COUNT users. */
static void read_page_usages(struct user_page *p, size_t count, bool are_named)
{
	json_t *by_server = json_object(), *names;
	const char *server;
	struct fault why;

	for (size_t i = 0; i < count; i++) {
		server = p->users[i].server;
		if (server[0] != '\0' && json_object_get(by_server, server) == NULL)
			(void)json_object_set_new(by_server, server, json_array());
		if (are_named)
			(void)json_array_append_new(json_object_get(by_server, server), json_string(p->users[i].name));
	}
	imap_admin_set_patience(are_named ? PAGE_PATIENCE_MS : ALL_PATIENCE_MS);
	json_object_foreach (by_server, server, names) {
		if (!user_usages_read(&p->usages, p->call->config, server, are_named ? names : NULL, &why))
			p->problem = why;
	}
	json_decref(by_server);
}

static void add_page_item(struct user_page *p, const struct found_user *user, json_t *items)
{
	const struct user_usage *usage = map_get(&p->usages.by_name, bytes_of(user->name));
	struct account a;
	json_t *item;

	if (!account_by_id(p->call->registry, bytes_of(user->id), &a))
		return;
	item = user_view_summary(p->call, &a);
	if (usage != NULL)
		(void)json_object_update_new(item, json_pack("{s:I s:o s:s?}", "used", (json_int_t)usage->used, "quota",
		                                             usage->quota_kb <= INT64_MAX / 1024
		                                                     ? json_integer((json_int_t)usage->quota_kb * 1024)
		                                                     : json_null(),
		                                             "last_login", usage->last_login));
	(void)json_array_append_new(items, item);
}

/* These two add the page's items, and return the next cursor or NULL. */

static const char *fill_page_by_name(struct user_page *p, size_t limit, json_t *items)
{
	const size_t count = p->count < limit ? p->count : limit;

	if (route_is_true(p->call, "usage"))
		read_page_usages(p, count, true);
	for (size_t i = 0; i < count; i++)
		add_page_item(p, &p->users[i], items);
	return p->count > limit ? arena_printf(&p->arena, "%s%s", p->is_reversed ? " " : "", p->users[limit - 1].name)
	                        : NULL;
}

static const char *fill_sorted_page(struct user_page *p, size_t limit, json_t *items)
{
	const struct bytes after = bytes_of(api_text(p->call, "after"));
	const size_t space = bytes_find(after, ' ');
	const struct user_rank cursor = { .figure = arena_str(&p->arena, bytes_sub(after, 0, space)),
		                          .name = arena_str(&p->arena, bytes_from(after, space + 1)) };
	struct user_rank *ranks = arena_array(&p->arena, p->count + 1, sizeof(*ranks)), *last = NULL;
	size_t count = 0;

	read_page_usages(p, p->count, p->count <= USER_USAGE_MAX_NAMED);
	for (size_t i = 0; i < p->count; i++) {
		const struct found_user *user = &p->users[i];
		const struct user_usage *usage = map_get(&p->usages.by_name, bytes_of(user->name));
		const char *last_login = usage != NULL ? usage->last_login : NULL;
		int position;

		ranks[count] = (struct user_rank){ user_rank_figure(p->order, usage, last_login, &p->arena), user->name,
			                           user };
		position = user_rank_compare(&ranks[count], &cursor);
		count += after.n == 0 || (p->is_reversed ? position < 0 : position > 0);
	}
	qsort(ranks, count, sizeof(*ranks), user_rank_compare);
	for (size_t i = 0; i < count && i < limit; i++) {
		last = &ranks[p->is_reversed ? count - 1 - i : i];
		add_page_item(p, last->user, items);
	}
	return count > limit && last != NULL ? arena_printf(&p->arena, "%s %s", last->figure, last->name) : NULL;
}

json_t *user_page(struct api_call *call)
{
	const struct bytes sort = bytes_of(api_text(call, "sort"));
	struct user_page p = { .call = call,
		               .order = bytes_equal_str(sort, "used")         ? USERS_BY_USED
		                        : bytes_equal_str(sort, "last_login") ? USERS_BY_LAST_LOGIN
		                                                              : USERS_BY_NAME,
		               .is_reversed = route_is_true(call, "reverse") };
	const bool is_by_name = p.order == USERS_BY_NAME;
	const struct bytes after = bytes_of(is_by_name ? api_text(call, "after") : NULL);
	const size_t limit = api_page_limit(call);
	const struct user_query query = { .text = bytes_of(api_text(call, "q")),
		                          .domain = bytes_of(route_listed_domain(call)),
		                          .after = p.is_reversed ? bytes_from(after, 1) : after,
		                          .is_reversed = p.is_reversed,
		                          .only_blocked = route_is_true(call, "blocked"),
		                          .only_rooms = route_is_true(call, "rooms"),
		                          .limit = is_by_name ? limit + 1 : 0 };
	json_t *items = json_array(), *page;
	const char *next, *problem = NULL;
	struct fault why;

	p.count = user_search(call->registry, call->config, &query, &p.arena, &p.users, &p.total);
	next = is_by_name ? fill_page_by_name(&p, limit, items) : fill_sorted_page(&p, limit, items);
	if (p.problem.kind != FAULT_NONE)
		problem = call->caller.domain == NULL ? p.problem.what : "the usage of some users is not known now";
	page = json_pack("{s:o s:s? s:I s:s*}", "items", items, "next", next, "total", (json_int_t)p.total, "problem",
	                 problem);
	user_usages_fini(&p.usages);
	arena_fini(&p.arena);
	if (!registry_has_failed(call->registry, &why))
		return page;
	json_decref(page);
	return api_fail_with(call, &why);
}
