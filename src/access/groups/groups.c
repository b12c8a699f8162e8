/* groups.c - chooses where groups come from, and answers from the file or the cache, and from the registry. */
#include "groups.h"

#include <pthread.h>
#include <stdlib.h>

#include "account.h"
#include "alloc.h"
#include "group.h"
#include "groups_cache.h"
#include "log.h"
#include "login_wire.h"
#include "registry.h"
#include "separation.h"
#include "user_name.h"

struct groups {
	const struct config *config;
	struct acl_groups for_rights;
	struct groups_file *file;   /* NULL without `groups_file` */
	struct groups_cache *cache; /* group names, each followed by a TAB; NULL without such a source */
	struct groups_cache *names; /* NULL without `ldap_user_attribute` */
	/* The connections for groups_answer_frontend(): of groups, and of names. */
	pthread_mutex_t relay_lock;
	struct relayed_link {
		const struct groups_source *source;
		void *own;
	} relayed[2];
};

struct membership {
	const struct config *config;
	struct bytes group;
	bool is_member;
};

/* Groups belong to the account that has the name USER now, and not to an earlier one. */
static enum cache_state get_cached_groups(struct groups *g, struct bytes user, groups_cache_fn *use, void *arg)
{
	struct registry_txn *t = registry_read();
	struct account a;

	if (account_by_name(t, g->config, user, &a)) {
		const bool is_in_ldap = bytes_equal_str(bytes_of(json_get_text(a.record, "source")), "ldap");

		groups_cache_set_owner(g->cache, user, a.id, is_in_ldap ? json_get_text(a.record, "source_key") : "");
	} else if (!registry_has_failed(t, NULL)) {
		groups_cache_set_owner(g->cache, user, "", "");
	}
	registry_end(&t);
	return groups_cache_get(g->cache, user, use, arg, NULL);
}

bool groups_are_known(struct groups *g, struct bytes user)
{
	return g == NULL || g->cache == NULL || get_cached_groups(g, user, NULL, NULL) != CACHE_PENDING;
}

/* Unlike groups_are_known(), this stays false while the source does not answer. */
static bool are_cached(void *arg, struct bytes user)
{
	struct groups *g = arg;

	return (g->cache == NULL || get_cached_groups(g, user, NULL, NULL) == CACHE_KNOWN) &&
	       registry_suits(REGISTRY_TO_READ);
}

static void find_membership(void *arg, struct bytes names)
{
	struct membership *m = arg;
	const struct bytes stem = bytes_sub(m->group, 0, bytes_find(m->group, '@'));

	if (bytes_ends(names, BYTES_LIT(GROUPS_PARTIAL)))
		names.n--;
	else
		m->is_member = false;
	while (names.n > 0 && !m->is_member) {
		const struct bytes name = bytes_cut(&names, '\t');

		/* The first test is much quicker, and a user may have thousands of groups. */
		m->is_member = bytes_starts_nocase(name, stem) && user_name_same(m->config, name, m->group);
	}
}

static bool is_member_or(struct groups *g, struct bytes group, struct bytes user, bool if_unknown)
{
	struct membership m = { g->config, group, if_unknown };

	if (g->cache != NULL)
		(void)get_cached_groups(g, user, find_membership, &m);
	else
		m.is_member = g->file != NULL && groups_file_has(g->file, group, user);
	return m.is_member || group_has_member(g->config, group, user, if_unknown);
}

static bool has(void *arg, struct bytes group, struct bytes user)
{
	return is_member_or(arg, group, user, false);
}

/* Nothing waits for the groups of special accounts, or of "anyone", whose rights a shared folder's script has. */
static bool may_have(void *arg, struct bytes group, struct bytes user)
{
	static const char *const special[] = { "admins", "lmtp_admins", "proxyservers", "servers",
		                               "frontend_accounts" };
	struct groups *g = arg;
	bool is_person = !bytes_equal_str(user, "anyone");

	for (size_t i = 0; is_person && i < sizeof(special) / sizeof(special[0]); i++)
		is_person = !user_name_is_listed(g->config, special[i], user);
	return is_member_or(g, group, user, is_person);
}

static bool may_exist(void *arg, struct bytes group)
{
	const struct groups *g = arg;

	return g->file != NULL || g->cache != NULL || group_exists(g->config, group);
}

static void copy_group_names(void *to, struct bytes names)
{
	buffer_add(to, bytes_sub(names, 0, names.n - bytes_ends(names, BYTES_LIT(GROUPS_PARTIAL))));
}

static bool list_users_groups(void *arg, struct bytes user, struct buffer *to)
{
	struct groups *g = arg;

	if (g->cache != NULL)
		(void)get_cached_groups(g, user, copy_group_names, to);
	else if (g->file != NULL)
		groups_file_list(g->file, user, to);
	return group_list_of_user(g->config, user, to);
}

bool groups_have_canonical_names(const struct groups *g)
{
	return g != NULL && g->names != NULL;
}

static void copy_answer(void *to, struct bytes answer)
{
	buffer_add(to, answer);
}

enum groups_name groups_canonical_name(struct groups *g, struct bytes login, bool is_proven, struct buffer *name_r,
                                       struct fault *why)
{
	enum cache_state state;

	buffer_clear(name_r);
	if (is_proven && groups_cache_renews_alias(g->names, login))
		return GROUPS_NAME_PENDING;
	state = groups_cache_get(g->names, login, copy_answer, name_r, why);
	if (state != CACHE_KNOWN)
		return state == CACHE_PENDING ? GROUPS_NAME_PENDING : GROUPS_NAME_UNAVAILABLE;
	if (bytes_equal_str(buffer_bytes(name_r), GROUPS_AMBIGUOUS))
		return GROUPS_NAME_AMBIGUOUS;
	return name_r->n == 0 ? GROUPS_NAME_NONE : GROUPS_NAME_FOUND;
}

static const struct groups_source *source_of(const struct config *c)
{
	struct bytes mech = bytes_of(config_string(c, "auth_mech"));

	if (bytes_equal_str(mech, "unix"))
		return &groups_system;
#ifdef HAVE_LDAP
	if (bytes_equal_str(mech, "pts") && bytes_equal_str(bytes_of(config_string(c, "pts_module")), "ldap"))
		return has_login_process(c) ? &groups_relayed : &groups_ldap;
#endif
	return NULL;
}

bool groups_check(const struct config *c, struct fault *why)
{
	bool is_pts = bytes_equal_str(bytes_of(config_string(c, "auth_mech")), "pts");

	if (is_pts && source_of(c) == NULL)
		return config_fault(c, "auth_mech", why,
		                    "pts needs LDAP, and this program was built without it "
		                    "(libldap)");
	if (is_pts && config_string(c, "ldap_base") == NULL)
		return config_fault(c, "ldap_base", why, "is missing, and auth_mech: pts needs it");
	if (is_pts && bytes_equal_str(bytes_of(config_string(c, "ldap_member_method")), "filter") &&
	    config_string(c, "ldap_member_base") == NULL)
		return config_fault(c, "ldap_member_base", why, "is missing, and ldap_member_method: filter needs it");
	if (config_string(c, "groups_file") != NULL && source_of(c) != NULL)
		return config_fault(c, "groups_file", why,
		                    "and auth_mech exclude each other: groups come from one place");
	if (!is_pts && config_string(c, "ldap_user_attribute") != NULL)
		return config_fault(c, "ldap_user_attribute", why, "needs auth_mech: pts");
	return true;
}

bool groups_check_source(const struct config *c, struct fault *why)
{
	const struct groups_source *source = source_of(c);

	return source == NULL || source->check == NULL || source->check(c, why);
}

static bool open_caches(struct groups *g, const struct groups_source *source, struct fault *why)
{
	if (!groups_check_source(g->config, why))
		log_event(LOG_WARNING, "groups.config.wrong", LOG_FAULT(why));
	g->cache = groups_cache_open(g->config, source, why);
	if (g->cache == NULL || source->names == NULL || config_string(g->config, "ldap_user_attribute") == NULL)
		return g->cache != NULL;
	g->names = groups_cache_open(g->config, source->names, why);
	return g->names != NULL;
}

struct groups *groups_open(const struct config *c, struct fault *why)
{
	const char *path = config_string(c, "groups_file");
	const struct groups_source *source = source_of(c);
	struct groups *g = must_calloc(1, sizeof(*g));

	g->config = c;
	(void)pthread_mutex_init(&g->relay_lock, NULL);
	g->for_rights = (struct acl_groups){ .has = has,
		                             .may_have = may_have,
		                             .are_known = are_cached,
		                             .may_exist = may_exist,
		                             .list = list_users_groups,
		                             .arg = g };
	if (path != NULL ? (g->file = groups_file_open(c, path, why)) == NULL
	                 : source != NULL && !open_caches(g, source, why))
		groups_close(&g);
	return g;
}

static bool ask_relayed_link(const struct relayed_link *l, const struct login_message *m, struct buffer *to,
                             struct fault *why)
{
	if (m->code == ASK_IS_UP)
		return l->source->is_up(l->own) || fault_set(why, FAULT_TRANSIENT, "LDAP does not answer");
	if (m->account.n > 0 && l->source->find_bound != NULL)
		return l->source->find_bound(l->own, m->name, m->account, to, why);
	return l->source->find(l->own, m->name, to, why);
}

bool groups_answer_frontend(struct groups *g, const struct login_message *m, struct buffer *to, struct fault *why)
{
	const bool is_for_name = m->code == ASK_CANONICAL_NAME;
	const struct groups_source *source = source_of(g->config);
	struct relayed_link *l = &g->relayed[is_for_name];
	bool ok;

	if (source == NULL || source->is_up == NULL || (is_for_name && g->names == NULL))
		return fault_set(why, FAULT_OPERATOR, "the login process has other keys for LDAP; restart it");
	(void)pthread_mutex_lock(&g->relay_lock);
	if (l->source == NULL) {
		l->source = is_for_name ? source->names : source;
		l->own = l->source->open(g->config);
	}
	ok = ask_relayed_link(l, m, to, why);
	(void)pthread_mutex_unlock(&g->relay_lock);
	return ok;
}

void groups_refresh(struct groups *g)
{
	if (g != NULL && g->file != NULL)
		groups_file_refresh(g->file);
}

void groups_close(struct groups **gp)
{
	struct groups *g = *gp;

	if (g == NULL)
		return;
	*gp = NULL;
	groups_cache_close(&g->cache);
	groups_cache_close(&g->names);
	groups_file_close(&g->file);
	for (size_t i = 0; i < sizeof(g->relayed) / sizeof(g->relayed[0]); i++) {
		if (g->relayed[i].source != NULL)
			g->relayed[i].source->close(g->relayed[i].own);
	}
	(void)pthread_mutex_destroy(&g->relay_lock);
	free(g);
}

const struct acl_groups *groups_for_rights(struct groups *g)
{
	return g == NULL ? NULL : &g->for_rights;
}

#ifndef HAVE_LDAP
bool groups_search(const struct config *config, const struct groups_search *what, struct bytes user,
                   struct buffer *values, struct fault *why)
{
	(void)config, (void)what, (void)user, (void)values;
	return fault_set(why, FAULT_OPERATOR, "this program was built without LDAP");
}

bool groups_search_check(const struct config *c, const char *key, const struct groups_search *what, struct fault *why)
{
	(void)what;
	return config_fault(c, key, why, "needs LDAP, and this program was built without it (libldap)");
}
#endif
