/* domain_admin.c - the rights of the administrators that a domain's record lists. */
#include <stdlib.h>

#include "alloc.h"
#include "domain.h"
#include "map.h"
#include "names.h"
#include "registry.h"
#include "user_name.h"

bool domain_is_admin(const struct config *config, struct bytes user)
{
	struct registry_txn *t;
	bool is_admin;

	if (user_name_domain(config, user).n == 0)
		return false;
	t = registry_read();
	is_admin = domain_has_admin(t, config, user);
	registry_end(&t);
	return is_admin;
}

void domain_allow_admin(struct names *n, bool (*manages)(const struct config *, struct bytes, struct bytes))
{
	n->manages = manages;
	names_allow_domain_admin(n);
	if (!n->is_admin && !n->is_domain_admin && domain_is_admin(n->config, n->user)) {
		n->is_domain_admin = true;
		n->alt = false;
	}
}

bool domain_of_quota_root(const struct names *n, struct bytes root, struct buffer *domain_r)
{
	struct buffer utf8 = { 0 };
	bool is_domain;

	if (!n->virt || (!n->is_admin && !n->is_domain_admin) || !bytes_starts(root, BYTES_LIT("@")))
		return false;
	names_mutf7_to_utf8(bytes_from(root, 1), &utf8);
	is_domain = domain_normalize(buffer_bytes(&utf8), domain_r, NULL);
	buffer_fini(&utf8);
	return is_domain;
}

/* After domain_watch_admins() only the registry's thread uses it. */
struct domain_watch {
	domain_admin_fn *fn;
	void *arg;
	struct map admins; /* by domain: the last array of account ids, unless that was empty */
};

static bool has_element(const json_t *array, const json_t *element)
{
	for (size_t i = 0; i < json_array_size(array); i++) {
		if (json_equal(json_array_get(array, i), element))
			return true;
	}
	return false;
}

static void report_missing(struct domain_watch *w, struct registry_txn *t, const json_t *ids, const json_t *others)
{
	for (size_t i = 0; w->fn != NULL && i < json_array_size(ids); i++) {
		const json_t *id = json_array_get(ids, i);
		struct account account;

		/* The name of a deleted account may be another user's now. */
		if (json_is_string(id) && !has_element(others, id) &&
		    account_by_id(t, bytes_of(json_string_value(id)), &account) && account.state != ACCOUNT_DELETED)
			w->fn(w->arg, bytes_of(account.name));
	}
}

struct comparison {
	struct domain_watch *watch;
	struct registry_txn *txn;
};

static bool compare_admins(void *arg, struct bytes domain, const json_t *record)
{
	const struct comparison *c = arg;
	const json_t *now = json_object_get(record, "admins");
	json_t *before = map_take(&c->watch->admins, domain);

	report_missing(c->watch, c->txn, before, now);
	report_missing(c->watch, c->txn, now, before);
	json_decref(before);
	if (json_array_size(now) > 0)
		(void)map_put(&c->watch->admins, domain, json_deep_copy(now));
	return true;
}

static void on_domain(void *arg, struct bytes domain)
{
	struct comparison c = { arg, registry_read() };

	if (domain.n > 0)
		(void)compare_admins(&c, domain, registry_peek(c.txn, DOMAIN_RECORDS, domain));
	else
		registry_list(c.txn, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, compare_admins, &c);
	registry_end(&c.txn);
}

struct domain_watch *domain_watch_admins(domain_admin_fn *fn, void *arg)
{
	struct domain_watch *w = must_calloc(1, sizeof(*w));

	on_domain(w, BYTES_NONE);
	w->fn = fn;
	w->arg = arg;
	registry_watch(DOMAIN_RECORDS, on_domain, w);
	return w;
}

void domain_watch_free(struct domain_watch **w)
{
	struct map_iter it = { 0 };
	struct bytes domain;
	void *admins;

	if (*w == NULL)
		return;
	while (map_next(&(*w)->admins, &it, &domain, &admins))
		json_decref(admins);
	map_fini(&(*w)->admins);
	free(*w);
	*w = NULL;
}
