/* users.c - the file in memory: a map that is rebuilt whenever the file has changed. */
#include "users.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "log.h"
#include "reload_state.h"
#include "map.h"
#include "policy.h"
#include "typed_text.h"
#include "secret_digest.h"
#include "server_key.h"
#include "ticket_key.h"
#include "user_name.h"
#include "users_private.h"

#define USERS_FILE_MAX (256 * 1024 * 1024)
#define LOOK_AGAIN_MS 1000
#define NAMED_MAX 200 /* bytes of names in a warning */

struct user {
	struct users_key key;
	bool has_seen;
	uint8_t seen[USERS_KEY_SIZE]; /* HMAC of the password that was right last */
};

struct users {
	char *path;
	const struct config *config;    /* borrowed; NULL: there is no default domain */
	uint8_t secret[USERS_KEY_SIZE]; /* of this process, for user.seen */
	pthread_mutex_t lock;           /* guards all below */
	struct map by_name;             /* struct user */
	struct map by_lower;            /* the same by names in lower case, but for those that several have */
	bool ignores_case;
	bool is_published, is_masked;
	uint32_t fake_iterations; /* of users that are not there, and what their salts are made with */
	size_t fake_salt_size;
	uint32_t *iterations; /* of each user without special rights, in ascending order */
	size_t ordinary_count;
	uint8_t fake_secret[USERS_KEY_SIZE];
	struct timespec mtime;
	ino_t inode;
	off_t size;
	uint64_t looked_ms, version;
};

/* Both are those of the file's first user, which is known to whoever has the file and to nobody else. */
static void note_first(struct users *u, const struct users_key *key)
{
	unsigned n = USERS_KEY_SIZE;

	u->fake_iterations = key->iterations;
	u->fake_salt_size = key->salt_size < USERS_KEY_SIZE ? key->salt_size : USERS_KEY_SIZE;
	if (HMAC(EVP_sha256(), key->server, USERS_KEY_SIZE, (const uint8_t *)"salts of nobody", 15, u->fake_secret,
	         &n) == NULL)
		abort();
}

static struct bytes short_name(const struct users *u, struct bytes name)
{
	return u->config != NULL ? user_name_short(u->config, name) : name;
}

/* Names that differ in nothing but capitals are several people's, and are found as they are written only. */
static void index_names(struct users *u)
{
	struct buffer lower = { 0 }, names = { 0 };
	struct map apart = { 0 }, short_apart = { 0 };
	struct map_iter it = { 0 };
	struct bytes name;
	void *user;

	map_fini(&u->by_lower);
	while (u->ignores_case && map_next(&u->by_name, &it, &name, &user)) {
		buffer_clear(&lower);
		user_name_lower(name, &lower);
		if (map_put(&u->by_lower, buffer_bytes(&lower), user) != NULL &&
		    map_put(&apart, buffer_bytes(&lower), u) == NULL && names.n < NAMED_MAX) {
			buffer_add_str(&names, names.n > 0 ? " " : "");
			buffer_add(&names, buffer_bytes(&lower));
		}
	}
	it = (struct map_iter){ 0 };
	while (map_next(&apart, &it, &name, &user)) {
		(void)map_take(&u->by_lower, name);
		(void)map_put(&short_apart, short_name(u, name), u);
	}
	if (apart.n > 0)
		log_event(LOG_WARNING, "auth.users.alike", LOG_STR("file", u->path), LOG_U64("names", apart.n),
		          LOG_BYTES("such_as", buffer_bytes(&names)),
		          LOG_STR("why", "accounts whose names differ only in case belong to different users, and "
		                         "username_tolower does not apply to them: rename all but one of each group"));
	user_names_keep_apart(&short_apart);
	map_fini(&apart);
	buffer_fini(&lower);
	buffer_fini(&names);
}

static int compare_iterations(const void *a, const void *b)
{
	return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

/* The list is sorted so that a change of the file gives few unknown names other iterations. */
static void list_iterations(struct users *u)
{
	free(u->iterations);
	u->iterations = must_calloc(u->by_name.n + 1, sizeof(*u->iterations));
	u->ordinary_count = 0;
	MAP_EACH (entry, &u->by_name) {
		if (u->config != NULL && !auth_is_privileged(u->config, entry.key))
			u->iterations[u->ordinary_count++] = ((const struct user *)entry.value)->key.iterations;
	}
	qsort(u->iterations, u->ordinary_count, sizeof(*u->iterations), compare_iterations);
}

/* The account with this form of the name; NULL: none. Under the lock. */
static struct user *find_form(const struct users *u, struct bytes name)
{
	struct user *user = map_get(&u->by_name, name);
	struct buffer lower = { 0 };

	if (user != NULL || !u->ignores_case)
		return user;
	user_name_lower(name, &lower);
	user = map_get(&u->by_lower, buffer_bytes(&lower));
	buffer_fini(&lower);
	return user;
}

/* The account of that user, preferably in the form given; NULL: none. Under the lock. */
static struct user *find(const struct users *u, struct bytes name)
{
	struct user *user = find_form(u, name);
	struct buffer full = { 0 };

	if (user == NULL && short_name(u, name).n < name.n)
		user = find_form(u, short_name(u, name));
	if (user == NULL && u->config != NULL && user_name_long(u->config, name, &full))
		user = find_form(u, buffer_bytes(&full));
	buffer_fini(&full);
	return user;
}

static char *masked_users_path(const struct config *c)
{
	return must_printf("%s.users", config_string(c, "login_socket"));
}

/* The rights of the directory protect the file. */
static bool write_masked_users(const struct config *c, const struct map *by_name, struct fault *why)
{
	char *path = masked_users_path(c);
	struct buffer text = { 0 };
	bool ok;

	MAP_EACH (entry, by_name) {
		const struct users_key masked = password_mask_key(c, &((const struct user *)entry.value)->key);

		users_line_write(&text, entry.key, &masked);
	}
	ok = file_replace(path, buffer_bytes(&text), 0644, why) &&
	     (chmod(path, 0644) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set the mode", path));
	buffer_fini(&text);
	free(path);
	return ok;
}

static bool has_same_passwords(const struct users_key *a, const struct users_key *b)
{
	if (memcmp(a->stored, b->stored, USERS_KEY_SIZE) != 0 || a->has_second != b->has_second)
		return false;
	return !a->has_second || memcmp(a->second_stored, b->second_stored, USERS_KEY_SIZE) == 0;
}

static bool load(struct users *u, struct map *to, struct fault *why)
{
	struct buffer text = { 0 };
	struct typed_text lines;
	struct bytes entry;
	bool ok = file_read_all(u->path, USERS_FILE_MAX, &text, NULL, why) &&
	          (typed_text_open(&lines, buffer_bytes(&text), u->path, why) || typed_text_fault(&lines, why));

	while (ok && typed_text_line(&lines, &entry)) {
		struct users_line line;

		ok = users_line_parse(entry, &line, why);
		if (!ok) {
			(void)typed_text_fault(&lines, why);
		} else if (line.name.n > 0) {
			struct user *user = must_calloc(1, sizeof(*user));
			const struct user *before = map_get(&u->by_name, line.name);

			/* A change of one line must not make all other users' next logins slow. */
			if (before != NULL && has_same_passwords(&before->key, &line.key))
				*user = *before;
			user->key = line.key;
			if (to->n == 0)
				note_first(u, &line.key);
			free(map_put(to, line.name, user));
		}
	}
	buffer_fini(&text);
	if (!ok)
		map_fini_with(to, free);
	return ok;
}

static void note_file(struct users *u, const struct stat *st)
{
	u->mtime = st->st_mtim;
	u->inode = st->st_ino;
	u->size = st->st_size;
}

/* Read the file again if it has changed since, or IS_RETRY; a file that cannot be read leaves the old content in use.
 */
static void look_again(struct users *u, bool is_retry)
{
	uint64_t now = clock_mono_ms();
	struct map fresh = { 0 };
	struct fault why;
	struct stat st;
	bool is_changed;

	if (!is_retry && now - u->looked_ms < LOOK_AGAIN_MS)
		return;
	u->looked_ms = now;
	if (stat(u->path, &st) != 0)
		st = (struct stat){ 0 };
	is_changed = st.st_mtim.tv_sec != u->mtime.tv_sec || st.st_mtim.tv_nsec != u->mtime.tv_nsec ||
	             st.st_ino != u->inode || st.st_size != u->size;
	if ((!is_changed && !is_retry) || (u->is_masked && st.st_ino == 0))
		return;
	note_file(u, &st);
	if (!load(u, &fresh, &why)) {
		if (is_changed)
			log_event(LOG_ERROR, "auth.users.unreadable", LOG_FAULT(&why));
		reload_state_set(RELOAD_USERS, u->path);
		return;
	}
	reload_state_set(RELOAD_USERS,
	                 !u->is_published || write_masked_users(u->config, &fresh, &why) ? NULL : why.what);
	map_fini_with(&u->by_name, free);
	u->by_name = fresh;
	u->version++;
	index_names(u);
	list_iterations(u);
	log_event(LOG_INFO, "auth.users.reloaded", LOG_STR("file", u->path), LOG_U64("users", u->by_name.n));
}

static struct users *open_users_at(const char *path, bool is_masked, struct fault *why)
{
	struct users *u = must_calloc(1, sizeof(*u));
	struct stat st;

	u->path = must_strdup(path);
	(void)pthread_mutex_init(&u->lock, NULL);
	if (getrandom(u->secret, sizeof(u->secret), 0) != sizeof(u->secret)) {
		(void)fault_set(why, FAULT_OPERATOR, "no random numbers to be had");
		users_close(&u);
		return NULL;
	}
	if (stat(path, &st) == 0)
		note_file(u, &st);
	u->looked_ms = clock_mono_ms();
	u->fake_iterations = USERS_ITERATIONS;
	u->fake_salt_size = 16;
	memcpy(u->fake_secret, u->secret, sizeof(u->fake_secret)); /* of a file without users */
	u->is_masked = is_masked;
	if ((!is_masked || u->inode != 0) && !load(u, &u->by_name, why))
		users_close(&u);
	return u;
}

struct users *users_open(const char *path, struct fault *why)
{
	return open_users_at(path, false, why);
}

struct users *users_open_masked(const struct config *config, struct fault *why)
{
	char *path = masked_users_path(config);
	struct users *u = open_users_at(path, true, why);

	free(path);
	return u;
}

bool users_publish_masked(struct users *u, struct fault *why)
{
	u->is_published = true;
	return write_masked_users(u->config, &u->by_name, why);
}

void users_check_now(struct users *u)
{
	(void)pthread_mutex_lock(&u->lock);
	u->looked_ms = 0;
	look_again(u, reload_state_is_refused(RELOAD_USERS));
	(void)pthread_mutex_unlock(&u->lock);
}

const char *users_path(const struct users *u)
{
	return u->path;
}

void users_close(struct users **up)
{
	struct users *u = *up;

	if (u == NULL)
		return;
	*up = NULL;
	map_fini(&u->by_lower);
	map_fini_with(&u->by_name, free);
	explicit_bzero(u->secret, sizeof(u->secret));
	explicit_bzero(u->fake_secret, sizeof(u->fake_secret));
	(void)pthread_mutex_destroy(&u->lock);
	free(u->iterations);
	free(u->path);
	free(u);
}

void users_refresh(struct users *u)
{
	(void)pthread_mutex_lock(&u->lock);
	look_again(u, reload_state_is_refused(RELOAD_USERS));
	(void)pthread_mutex_unlock(&u->lock);
}

uint64_t users_version(struct users *u)
{
	uint64_t version;

	(void)pthread_mutex_lock(&u->lock);
	look_again(u, false);
	version = u->version;
	(void)pthread_mutex_unlock(&u->lock);
	return version;
}

void users_ignore_case(struct users *u)
{
	(void)pthread_mutex_lock(&u->lock);
	u->ignores_case = true;
	index_names(u);
	(void)pthread_mutex_unlock(&u->lock);
}

void users_use_default_domain(struct users *u, const struct config *config)
{
	u->config = config;
	list_iterations(u);
}

bool users_has_ordinary(struct users *u)
{
	bool has;

	(void)pthread_mutex_lock(&u->lock);
	has = u->ordinary_count > 0;
	(void)pthread_mutex_unlock(&u->lock);
	return has;
}

static bool is_account_of_person(const struct config *config, struct bytes name)
{
	if (auth_is_privileged(config, name) || user_name_is_listed(config, "privileged_accounts", name))
		return false;
	return !user_name_is_listed(config, "submitservers", name);
}

bool users_has_people(struct users *u)
{
	bool has = false;

	(void)pthread_mutex_lock(&u->lock);
	MAP_EACH (entry, &u->by_name) {
		has = u->config == NULL || is_account_of_person(u->config, entry.key);
		if (has)
			break;
	}
	(void)pthread_mutex_unlock(&u->lock);
	return has;
}

bool users_has_both_forms(struct users *u, struct bytes name)
{
	struct buffer other = { 0 };
	bool has_both = u->config != NULL && user_name_other_form(u->config, name, &other);

	(void)pthread_mutex_lock(&u->lock);
	has_both = has_both && find(u, name) != find(u, buffer_bytes(&other));
	(void)pthread_mutex_unlock(&u->lock);
	buffer_fini(&other);
	return has_both;
}

bool users_lookup(struct users *u, struct bytes name, struct users_key *key_r)
{
	struct user *user;

	(void)pthread_mutex_lock(&u->lock);
	look_again(u, false);
	user = find(u, name);
	if (user == NULL && u->looked_ms != clock_mono_ms()) {
		/* A user that was just added must not have to wait for the next look. */
		u->looked_ms = 0;
		look_again(u, false);
		user = find(u, name);
	}
	if (user != NULL)
		*key_r = user->key;
	(void)pthread_mutex_unlock(&u->lock);
	return user != NULL;
}

bool users_lookup_or_fake(struct users *u, struct bytes name, struct users_key *key_r)
{
	uint8_t salt[USERS_KEY_SIZE];
	struct buffer same = { 0 };
	unsigned n = sizeof(salt);

	(void)pthread_mutex_lock(&u->lock);
	*key_r = (struct users_key){ .iterations = u->fake_iterations, .salt_size = u->fake_salt_size };
	if (u->ignores_case)
		user_name_lower(short_name(u, name),
		                &same); /* a real account has one salt, too, however its name is typed */
	else
		buffer_add(&same, short_name(u, name));
	if (HMAC(EVP_sha256(), u->fake_secret, USERS_KEY_SIZE, same.p, same.n, salt, &n) == NULL ||
	    HMAC(EVP_sha256(), salt, sizeof(salt), u->fake_secret, USERS_KEY_SIZE, key_r->server, &n) == NULL)
		abort();
	if (u->ordinary_count > 0)
		key_r->iterations = u->iterations[key_r->server[USERS_KEY_SIZE - 1] * u->ordinary_count / 256];
	(void)pthread_mutex_unlock(&u->lock);
	buffer_fini(&same);
	memcpy(key_r->salt, salt, key_r->salt_size);
	return users_lookup(u, name, key_r);
}

static bool was_seen(struct users *u, struct bytes name, const uint8_t print[USERS_KEY_SIZE])
{
	struct user *user;
	bool is_same;

	(void)pthread_mutex_lock(&u->lock);
	look_again(u, false);
	user = find(u, name);
	is_same = user != NULL && user->has_seen && CRYPTO_memcmp(user->seen, print, USERS_KEY_SIZE) == 0;
	(void)pthread_mutex_unlock(&u->lock);
	return is_same;
}

static void note_seen(struct users *u, struct bytes name, const struct users_key *key,
                      const uint8_t print[USERS_KEY_SIZE])
{
	struct user *user;

	(void)pthread_mutex_lock(&u->lock);
	user = find(u, name);
	/* The file may have changed while the password was checked. */
	if (user != NULL && has_same_passwords(&user->key, key)) {
		user->has_seen = true;
		memcpy(user->seen, print, USERS_KEY_SIZE);
	}
	(void)pthread_mutex_unlock(&u->lock);
}

bool users_was_verified(struct users *u, struct bytes name, struct bytes password)
{
	uint8_t print[USERS_KEY_SIZE];

	if (password.n > USERS_PASSWORD_MAX || name.n > USERS_NAME_MAX)
		return false;
	secret_digest(u->secret, name, password, print);
	return was_seen(u, name, print);
}

bool users_verify(struct users *u, struct bytes name, struct bytes password)
{
	struct users_key key;
	uint8_t print[USERS_KEY_SIZE];
	bool is_known, is_right;

	if (password.n > USERS_PASSWORD_MAX || name.n > USERS_NAME_MAX)
		return false;
	secret_digest(u->secret, name, password, print);
	if (was_seen(u, name, print))
		return true;
	is_known = users_lookup_or_fake(u, name, &key);
	is_right = (server_key_matches(&key, password) || users_key_matches(&key, password)) && is_known;
	if (is_right)
		note_seen(u, name, &key, print);
	return is_right;
}
