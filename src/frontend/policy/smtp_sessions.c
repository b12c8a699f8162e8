/* smtp_sessions.c - orders connections and logins by a counter, so no clock matters. */
#include "smtp_sessions.h"

#include <pthread.h>
#include <stdlib.h>

#include "account_login.h"
#include "alloc.h"
#include "list.h"
#include "map.h"
#include "registry.h"
#include "user_name.h"
#include "web_session.h"

/* Hashes of everything whose change ends a user's sessions. */
struct smtp_credentials {
	uint64_t secrets; /* 0: they cannot log in */
	uint64_t account; /* 0: they have none yet */
};

/* A connection, or a user. */
struct smtp_entry {
	struct list by_use;
	char *key;
	uint64_t latest;                     /* the number of the connection, or of the user's latest login */
	struct smtp_credentials credentials; /* the user's at that login */
	uint64_t void_until;                 /* the number of the user's last login with other credentials */
};

struct smtp_table {
	struct map entries; /* owned */
	struct list by_use;
	uint64_t forgotten; /* the highest number of an entry that was dropped */
};

struct smtp_sessions {
	const struct config *config;
	struct users *users_file;
	pthread_mutex_t lock; /* guards all below */
	uint64_t counter;
	struct smtp_table connections, users;
};

static void forget_oldest_entry(struct smtp_table *t)
{
	struct smtp_entry *e = LIST_OBJECT(list_shift(&t->by_use), struct smtp_entry, by_use);

	if (e->latest > t->forgotten)
		t->forgotten = e->latest;
	(void)map_take(&t->entries, bytes_of(e->key));
	free(e->key);
	free(e);
}

static struct smtp_entry *find_smtp_entry(struct smtp_table *t, struct bytes key)
{
	struct smtp_entry *e = map_get(&t->entries, key);

	if (e != NULL) {
		list_remove(&e->by_use);
		list_push(&t->by_use, &e->by_use);
	}
	return e;
}

/* A new entry may replace one that was forgotten, with any login until then. */
static struct smtp_entry *provide_smtp_entry(struct smtp_table *t, struct bytes key)
{
	struct smtp_entry *e = find_smtp_entry(t, key);

	if (e != NULL)
		return e;
	if (t->entries.n == SMTP_SESSIONS_MAX)
		forget_oldest_entry(t);
	e = must_alloc(sizeof(*e));
	*e = (struct smtp_entry){ .key = bytes_to_str(key), .latest = t->forgotten };
	list_push(&t->by_use, &e->by_use);
	(void)map_put(&t->entries, key, e);
	return e;
}

static struct smtp_credentials read_smtp_credentials(const struct smtp_sessions *s, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct buffer all = { 0 };
	struct app_password p;
	struct users_key key;
	struct account a;
	const bool has_account = login_account_find(t, s->config, user, &a);
	struct smtp_credentials c = { 0 };

	if (has_account) {
		c.account = map_hash(bytes_of(a.id)) | 1;
		buffer_add_str(&all, account_login_hash(t, &a));
		for (size_t i = 0; account_app_password(t, &a, i, &p); i++)
			buffer_add_str(&all, p.hash);
	}
	if (users_lookup(s->users_file, user, &key))
		buffer_add(&all, bytes_make(key.server, sizeof(key.server)));
	buffer_add_u64le(&all, json_get_number(registry_peek(t, LOGOUT_RECORDS, has_account ? bytes_of(a.name) : user),
	                                       "before"));
	c.secrets = !has_account || account_check_enabled(&a, NULL) ? map_hash(buffer_bytes(&all)) | 1 : 0;
	registry_end(&t);
	buffer_fini(&all);
	return c;
}

/* Whether the logins of the user E still hold. A user of users_file may get their first account at any moment. */
static bool confirm_smtp_credentials(struct smtp_entry *e, struct smtp_credentials now)
{
	if (e->credentials.account == 0)
		e->credentials.account = now.account;
	return now.secrets != 0 && e->credentials.secrets == now.secrets && e->credentials.account == now.account;
}

static struct buffer key_of_smtp_user(const struct smtp_sessions *s, struct bytes user)
{
	struct buffer key = { 0 };

	user_name_canonical(s->config, user_name_short(s->config, user), &key);
	return key;
}

void smtp_sessions_connect(struct smtp_sessions *s, struct bytes connection)
{
	(void)pthread_mutex_lock(&s->lock);
	provide_smtp_entry(&s->connections, connection)->latest = ++s->counter;
	(void)pthread_mutex_unlock(&s->lock);
}

void smtp_sessions_login(struct smtp_sessions *s, struct bytes user)
{
	const struct smtp_credentials credentials = read_smtp_credentials(s, user);
	struct buffer key = key_of_smtp_user(s, user);
	struct smtp_entry *e;

	(void)pthread_mutex_lock(&s->lock);
	e = provide_smtp_entry(&s->users, buffer_bytes(&key));
	if (!confirm_smtp_credentials(e, credentials))
		e->void_until = e->latest;
	e->credentials = credentials;
	e->latest = ++s->counter;
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
}

void smtp_sessions_end(struct smtp_sessions *s, struct bytes user)
{
	struct buffer key = key_of_smtp_user(s, user);
	struct smtp_entry *e;

	(void)pthread_mutex_lock(&s->lock);
	e = find_smtp_entry(&s->users, buffer_bytes(&key));
	if (e != NULL)
		e->credentials.secrets = 0;
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
}

bool smtp_sessions_is_valid(struct smtp_sessions *s, struct bytes connection, struct bytes user)
{
	const struct smtp_credentials credentials = read_smtp_credentials(s, user);
	struct buffer key = key_of_smtp_user(s, user);
	struct smtp_entry *c, *u;
	bool is_valid;

	(void)pthread_mutex_lock(&s->lock);
	c = find_smtp_entry(&s->connections, connection);
	u = find_smtp_entry(&s->users, buffer_bytes(&key));
	is_valid = c != NULL && u != NULL && confirm_smtp_credentials(u, credentials) && c->latest > u->void_until;
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
	return is_valid;
}

struct smtp_sessions *smtp_sessions_new(const struct config *config, struct users *users)
{
	struct smtp_sessions *s = must_alloc(sizeof(*s));

	*s = (struct smtp_sessions){ .config = config, .users_file = users };
	(void)pthread_mutex_init(&s->lock, NULL);
	list_init(&s->connections.by_use);
	list_init(&s->users.by_use);
	return s;
}

static void clear_smtp_table(struct smtp_table *t)
{
	while (t->entries.n > 0)
		forget_oldest_entry(t);
	map_fini(&t->entries);
}

void smtp_sessions_free(struct smtp_sessions **s)
{
	if (*s == NULL)
		return;
	clear_smtp_table(&(*s)->connections);
	clear_smtp_table(&(*s)->users);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}
