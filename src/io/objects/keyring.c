/* keyring.c - reads the key file, and derives ids and the keys of objects from its keys with HMAC-SHA-256. */
#include "keyring.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"

#define UTF8_BOM BYTES_LIT("\xef\xbb\xbf")

struct file_key {
	struct file_key *older;
	uint64_t id;
	struct seal_key key;
};

struct keyring {
	char *path; /* NULL: there is no file */
	bool allows_no_key;
	pthread_mutex_t lock; /* guards the rest */
	struct file_key *keys;
	struct stat version; /* of the file that KEYS came from */
};

static void derive_secret(const struct seal_key *from, struct bytes label, struct seal_key *key_r)
{
	const uint8_t *done = HMAC(EVP_sha256(), from->secret, sizeof(from->secret), label.p, label.n, key_r->secret,
	                           NULL);

	assert(done != NULL);
}

static uint64_t id_of_key(const struct seal_key *key)
{
	struct seal_key digest = { 0 };
	struct cursor c = cursor_of(bytes_make(digest.secret, sizeof(digest.secret)));
	uint64_t id = 0;

	derive_secret(key, BYTES_LIT("roost key id"), &digest);
	(void)cursor_u64le(&c, &id);
	return id != 0 ? id : 1;
}

static void free_file_keys(struct file_key *keys)
{
	for (struct file_key *older; keys != NULL; keys = older) {
		older = keys->older;
		OPENSSL_cleanse(keys, sizeof(*keys));
		free(keys);
	}
}

/* Append a key of zeros to the list. */
static struct file_key *append_file_key(struct file_key **keys)
{
	while (*keys != NULL)
		keys = &(*keys)->older;
	return *keys = must_calloc(1, sizeof(**keys));
}

static bool parse_key_file(const char *path, struct bytes text, struct file_key **keys, struct fault *why)
{
	if (bytes_starts(text, UTF8_BOM))
		text = bytes_from(text, UTF8_BOM.n);
	if (bytes_find(text, 0) < text.n)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: the key file is binary or UTF-16; save it as plain text, with 64 hexadecimal digits on each line",
			path);
	for (unsigned number = 1; text.n > 0; number++) {
		const struct bytes line = bytes_cut(&text, '\n');
		const struct bytes digits = bytes_trim(bytes_sub(line, 0, bytes_find(line, '#')));
		struct seal_key *key;

		if (digits.n == 0)
			continue;
		key = &append_file_key(keys)->key;
		if (!bytes_read_hex(digits, key->secret, sizeof(key->secret)))
			return fault_set(
				why, FAULT_OPERATOR,
				"%s: line %u: a key must be 64 hexadecimal digits, as `openssl rand -hex 32` prints them",
				path, number);
		if (bytes_is_zero(bytes_make(key->secret, sizeof(key->secret))))
			return fault_set(why, FAULT_OPERATOR, "%s: line %u: a key of zeros protects nothing", path,
			                 number);
	}
	return *keys != NULL || fault_set(why, FAULT_OPERATOR,
	                                  "%s: the file contains no key; create one with `openssl rand -hex 32`", path);
}

/* NULL with WHY. */
static struct file_key *read_file_keys(const struct keyring *k, struct fault *why)
{
	struct file_key *keys = NULL;
	struct buffer text = { 0 };
	bool ok;

	(void)buffer_reserve(&text, 2 * KEY_FILE_SIZE_MAX); /* growing would leave copies of the keys in freed memory */
	ok = k->path == NULL || (file_read_all(k->path, KEY_FILE_SIZE_MAX, &text, NULL, why) &&
	                         parse_key_file(k->path, buffer_bytes(&text), &keys, why));
	OPENSSL_cleanse(text.p, text.n);
	buffer_fini(&text);
	if (!ok) {
		free_file_keys(keys);
		return NULL;
	}
	if (k->allows_no_key)
		(void)append_file_key(&keys);
	for (struct file_key *f = keys; f != NULL; f = f->older)
		f->id = id_of_key(&f->key);
	return keys;
}

static bool is_same_key_file(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
	       a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* Read the file if it has changed. The caller holds the lock. False with WHY: the keys are unchanged. */
static bool refresh_keyring(struct keyring *k, struct fault *why)
{
	struct stat version = { 0 };
	struct file_key *keys;

	if (k->path != NULL && stat(k->path, &version) == 0 && !S_ISREG(version.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s: the key file is not a regular file", k->path);
	if (k->keys != NULL && is_same_key_file(&version, &k->version))
		return true;
	keys = read_file_keys(k, why);
	if (keys == NULL)
		return false;
	free_file_keys(k->keys);
	k->keys = keys;
	k->version = version;
	return true;
}

struct keyring *keyring_open(const char *path, bool allows_no_key, struct fault *why)
{
	struct keyring *k;

	if (path == NULL && !allows_no_key) {
		(void)fault_set(why, FAULT_OPERATOR, "a key is required: set archive_key_file");
		return NULL;
	}
	k = must_calloc(1, sizeof(*k));
	k->path = path != NULL ? must_strdup(path) : NULL;
	k->allows_no_key = allows_no_key;
	(void)pthread_mutex_init(&k->lock, NULL);
	if (!refresh_keyring(k, why))
		keyring_close(&k);
	return k;
}

void keyring_close(struct keyring **k)
{
	if (*k == NULL)
		return;
	(void)pthread_mutex_destroy(&(*k)->lock);
	free_file_keys((*k)->keys);
	free((*k)->path);
	free(*k);
	*k = NULL;
}

uint64_t keyring_newest(struct keyring *k)
{
	uint64_t id;

	(void)pthread_mutex_lock(&k->lock);
	(void)refresh_keyring(k, NULL);
	id = k->keys->id;
	(void)pthread_mutex_unlock(&k->lock);
	return id;
}

bool keyring_is_current(struct keyring *k, struct fault *why)
{
	bool ok;

	(void)pthread_mutex_lock(&k->lock);
	ok = refresh_keyring(k, why);
	(void)pthread_mutex_unlock(&k->lock);
	return ok;
}

static bool report_missing_key(struct keyring *k, uint64_t id, struct fault *why)
{
	if (id == id_of_key(&(struct seal_key){ 0 }))
		return fault_set(why, FAULT_OPERATOR, "the data was written without a key, so it cannot be trusted");
	if (k->path == NULL)
		return fault_set(why, FAULT_OPERATOR,
		                 "the data is encrypted with the key %016" PRIx64 ", but archive_key_file is not set",
		                 id);
	if (!keyring_is_current(k, why))
		return fault_context(why, "the key %016" PRIx64 " is missing", id);
	return fault_set(why, FAULT_OPERATOR,
	                 "wrong key: %s lacks the key %016" PRIx64 ", with which the data is encrypted", k->path, id);
}

bool keyring_derive(struct keyring *k, uint64_t id, const char *purpose, const uint8_t salt[SEAL_SALT_SIZE],
                    struct seal_key *key_r, struct fault *why)
{
	struct buffer label = { 0 };
	bool is_found = false;

	buffer_add(&label, bytes_make(salt, SEAL_SALT_SIZE));
	buffer_add_str(&label, purpose);
	(void)pthread_mutex_lock(&k->lock);
	(void)refresh_keyring(k, NULL);
	for (const struct file_key *f = k->keys; f != NULL && !is_found; f = f->older) {
		is_found = f->id == id;
		if (is_found)
			derive_secret(&f->key, buffer_bytes(&label), key_r);
	}
	(void)pthread_mutex_unlock(&k->lock);
	buffer_fini(&label);
	return is_found || report_missing_key(k, id, why);
}
