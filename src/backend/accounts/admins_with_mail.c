/* admins_with_mail.c - the job that finds the administrators of domains who have mail. It runs whatever this daemon's
 * key is, because another daemon may lack it. */
#include "admins_with_mail.h"

#include <pthread.h>

#include "domain.h"
#include "json.h"
#include "registry.h"
#include "user_name.h"
#include "view_find.h"

#define MAX_LISTED_ADMINS 100
/* The pause between a commit and the next search grows with the number of records that a search reads. */
#define ADMIN_SEARCH_PAUSE_MS 1000
#define ADMIN_SEARCH_PAUSE_PER_RECORD_MS 10
/* A reload can change `admins`. */
#define ADMIN_SEARCH_INTERVAL_MS 60000

struct admin_search {
	struct backend *backend;
	struct registry_txn *txn;
	struct store_view *view;
	size_t domains, admins, found;
	struct buffer names; /* JSON strings, separated by commas */
};

static struct {
	pthread_mutex_t lock;
	struct buffer names;
	size_t count;
	uint64_t term;
	atomic_uint_fast64_t pause_ms; /* 0: no domain has an administrator */
} admin_list = { .lock = PTHREAD_MUTEX_INITIALIZER };

static bool tree_has_mail(struct store_view *v, struct bytes inbox)
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool has_mail = false;

	store_view_tree(v, inbox, &it);
	while (!has_mail && view_names_next(&it, &name, &id)) {
		if (store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK)
			has_mail = m.exists > 0 && mailbox_is_mail(m.acl);
	}
	view_names_end(&it);
	return has_mail;
}

static void examine_admin(struct admin_search *s, struct bytes user)
{
	const struct names names = names_of(s->backend->cfg, user, false);
	struct buffer inbox = { 0 };

	names_inbox(&names, user, &inbox);
	if (tree_has_mail(s->view, buffer_bytes(&inbox)) && s->found++ < MAX_LISTED_ADMINS) {
		json_sep(&s->names);
		json_add_text(&s->names, user);
	}
	buffer_fini(&inbox);
}

static bool examine_appointed_admins(void *arg, struct bytes domain, const json_t *record)
{
	struct admin_search *s = arg;
	const json_t *id;
	size_t i;

	s->domains++;
	json_array_foreach (json_object_get(record, "admins"), i, id) {
		struct account account;

		s->admins++;
		if (!account_by_id(s->txn, bytes_of(json_string_value(id)), &account))
			continue;
		/* The record also keeps users who were deleted, or renamed into another domain. */
		if (account.state != ACCOUNT_DELETED && domain_has_name(domain, bytes_of(account.name)))
			examine_admin(s, bytes_of(account.name));
	}
	return true;
}

static void examine_listed_admins(struct admin_search *s)
{
	const struct config *config = s->backend->cfg;
	struct bytes user;

	for (size_t i = 0; config_word(config, "admins", i, &user); i++) {
		if (user_name_domain(config, user).n == 0 || domain_has_admin(s->txn, config, user))
			continue;
		s->admins++;
		examine_admin(s, user);
	}
}

static void publish_admin_list(const struct admin_search *s, uint64_t term)
{
	const uint64_t pause_ms = ADMIN_SEARCH_PAUSE_MS + (s->domains + s->admins) * ADMIN_SEARCH_PAUSE_PER_RECORD_MS;

	(void)pthread_mutex_lock(&admin_list.lock);
	buffer_fini(&admin_list.names);
	admin_list.names = s->names;
	admin_list.count = s->found;
	admin_list.term = term;
	(void)pthread_mutex_unlock(&admin_list.lock);
	atomic_store(&admin_list.pause_ms, s->admins > 0 ? pause_ms : 0);
}

static bool find_admins_with_mail(struct task *t)
{
	struct admin_search s = { .backend = t->backend };
	const uint64_t term = background_term();

	if (!user_names_have_domains(t->backend->cfg))
		return true;
	s.view = store_set_view(t->backend->stores, &t->why);
	if (s.view == NULL)
		return false;
	s.txn = registry_read();
	registry_list(s.txn, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, examine_appointed_admins, &s);
	examine_listed_admins(&s);
	registry_end(&s.txn);
	store_view_close(&s.view);
	publish_admin_list(&s, term);
	return true;
}

static uint64_t admin_search_interval_ms(const struct backend *b)
{
	return user_names_have_domains(b->cfg) ? ADMIN_SEARCH_INTERVAL_MS : 0;
}

struct background_job admins_with_mail = {
	.name = "admins-with-mail",
	.run = find_admins_with_mail,
	.on_new_term = true,
	.on_records = DOMAIN_RECORDS,
	.interval_ms = admin_search_interval_ms,
};

void admins_with_mail_note_commit(void)
{
	const uint64_t pause_ms = atomic_load(&admin_list.pause_ms);

	if (pause_ms > 0)
		background_wake(&admins_with_mail, pause_ms);
}

void admins_with_mail_status_json(struct buffer *to)
{
	const uint64_t term = background_term();

	(void)pthread_mutex_lock(&admin_list.lock);
	if (admin_list.count > 0 && term != 0 && admin_list.term == term) {
		json_key(to, "domain_admins_with_mail");
		buffer_addf(to, "{\"count\":%zu,\"names\":[%.*s]}", admin_list.count,
		            BYTES_FMT(buffer_bytes(&admin_list.names)));
	}
	(void)pthread_mutex_unlock(&admin_list.lock);
}
