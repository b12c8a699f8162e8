/* login_secret.c - each string of a secret member is encrypted separately, for its record and its member. */
#include "login_secret.h"

#include <string.h>

#include "registry_rules.h"
#include "sealed_text.h"
#include "sealing.h"
#include "secret_digest.h"
#include "separation.h"
#include "words.h"

#define LOGIN_KEY_ID_SIZE 8

static const uint8_t for_members[SECRET_DIGEST_SIZE] = "login member", for_word_ids[SECRET_DIGEST_SIZE] = "login id",
		     for_prints[SECRET_DIGEST_SIZE] = "login print";

struct secret_walk {
	void (*visit)(struct secret_walk *w, json_t *string, struct bytes text);
	struct bytes words, current;
	struct text_seal seal;
	bool is_dispensable;
	struct secret_census census;
};

bool login_secret_check_config(const struct config *c, struct fault *why)
{
	const struct bytes words = config_words(c, "login_secret");

	if (words.n == 0 && is_login_process(c) && config_switch(c, "restrict_backends"))
		return config_fault(c, "restrict_backends", why, "needs login_secret in the file of the login process");
	return check_secret_words(words, why) || config_fault(c, "login_secret", why, "%s", why->what);
}

const char *login_secret_id(struct registry_txn *t, struct bytes word)
{
	uint8_t digest[SECRET_DIGEST_SIZE];
	char id[2 * LOGIN_KEY_ID_SIZE + 1];

	secret_digest(for_word_ids, word, BYTES_NONE, digest);
	bytes_write_hex(id, bytes_make(digest, LOGIN_KEY_ID_SIZE));
	return registry_copy(t, bytes_of(id));
}

static const char *agreed_word_id(struct registry_txn *t)
{
	return json_get_text(registry_peek(t, "", BYTES_LIT(LOGIN_KEYS_RECORD)), "current");
}

struct bytes login_secret_current(const struct config *c, struct registry_txn *t)
{
	for (struct bytes word, rest = config_words(c, "login_secret"); words_next(&rest, &word);) {
		if (strcmp(login_secret_id(t, word), agreed_word_id(t)) == 0)
			return word;
	}
	return BYTES_NONE;
}

void login_secret_forget(struct registry_txn *t, struct bytes frontend)
{
	const struct bytes key = BYTES_LIT(LOGIN_KEYS_RECORD);

	if (registry_get(t, "", key) != NULL)
		(void)json_object_del(json_object_get(registry_edit(t, "", key), "frontends"),
		                      registry_copy(t, frontend));
}

bool login_secret_is_abandoned(const struct config *c, struct registry_txn *t)
{
	return config_is_set(c, "restrict_backends") && !config_switch(c, "restrict_backends") &&
	       !backend_wall_is_up(t);
}

/* ---- records ---- */

static void derive_member_key(struct bytes word, struct bytes context, struct seal_key *key_r)
{
	secret_digest(for_members, word, context, key_r->secret);
}

static void walk_secret_path(struct secret_walk *w, json_t *value, struct bytes path)
{
	for (size_t i = 0; i < json_array_size(value); i++)
		walk_secret_path(w, json_array_get(value, i), path);
	if (json_is_object(value) && path.n > 0) {
		const struct bytes name = bytes_cut(&path, '.');

		walk_secret_path(w, json_object_getn(value, (const char *)name.p, name.n), path);
	} else if (json_string_length(value) > 0 && path.n == 0) {
		w->visit(w, value, bytes_of(json_string_value(value)));
	}
}

/* Any process may move an entry of the audit log to a reserve, so an entry is identified by its id. */
static bool is_audit_key(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT(AUDIT_RECORDS));
}

static struct secret_census walk_secrets(struct secret_walk w, struct bytes key, json_t *record)
{
	struct buffer context = { 0 };

	for (struct bytes path, rest = bytes_of(registry_rules_of(key)->secrets); words_next(&rest, &path);) {
		w.is_dispensable = bytes_starts(path, BYTES_LIT("~"));
		path = bytes_from(path, w.is_dispensable);
		buffer_clear(&context);
		buffer_add_bytes32(&context, is_audit_key(key) ? json_get_bytes(record, "id") : key);
		buffer_add_bytes32(&context, path);
		w.seal = (struct text_seal){ derive_member_key, buffer_bytes(&context), SEAL_SALT_SIZE };
		walk_secret_path(&w, record, path);
	}
	buffer_fini(&context);
	return w.census;
}

static void decrypt_member(struct secret_walk *w, json_t *string, struct bytes text)
{
	struct buffer plain = { 0 };
	struct bytes word;

	if (!is_sealed_text(text))
		w->census.plain++;
	else if ((word = sealed_text_read(&w->seal, w->words, text, &plain)).n == 0 ||
	         json_string_setn_nocheck(string, (const char *)plain.p, plain.n) != 0)
		w->census.unreadable += !w->is_dispensable;
	else if (bytes_equal(word, w->current))
		w->census.current++;
	else
		w->census.older++;
	buffer_fini(&plain);
}

static void encrypt_member(struct secret_walk *w, json_t *string, struct bytes text)
{
	struct buffer sealed = { 0 };

	if (is_sealed_text(text))
		return;
	if (w->current.n > 0)
		sealed_text_write(&w->seal, w->current, text, &sealed);
	if (sealed.n == 0 || json_string_setn_nocheck(string, (const char *)sealed.p, sealed.n) != 0)
		w->census.plain++;
	buffer_fini(&sealed);
}

static void decrypt_secrets(const struct config *c, struct bytes key, json_t *record)
{
	const struct secret_walk w = { .visit = decrypt_member, .words = config_words(c, "login_secret") };

	if (w.words.n > 0)
		(void)walk_secrets(w, key, record);
}

static bool encrypt_secrets(const struct config *c, struct registry_txn *t, struct bytes key, json_t *record,
                            struct fault *why)
{
	struct secret_walk w = { .visit = encrypt_member };
	const bool has_secret = config_words(c, "login_secret").n > 0;

	/* Without a word, the walk only counts. */
	if (walk_secrets(w, key, record).plain == 0 || !sealing_is_in_use(t) || login_secret_is_abandoned(c, t))
		return true;
	w.current = login_secret_current(c, t);
	/* A process without the secret only copies or shortens an entry that the conversion has yet to reach. */
	if (walk_secrets(w, key, record).plain == 0 || (is_audit_key(key) && !has_secret))
		return true;
	if (has_secret && agreed_word_id(t)[0] == '\0')
		return fault_set(why, FAULT_TRANSIENT,
		                 "passwords cannot be encrypted until a login process has reported its login_secret");
	return fault_set(why, FAULT_OPERATOR,
	                 "this site encrypts passwords and second factors, but %s %s; copy it from login.conf",
	                 config_path(c), has_secret ? "lacks the current word of login_secret" : "has no login_secret");
}

struct registry_cipher login_secret_cipher(const struct config *c)
{
	return (struct registry_cipher){ c, decrypt_secrets, encrypt_secrets };
}

struct secret_census login_secret_examine(const struct config *c, struct bytes current, struct bytes key,
                                          struct bytes stored)
{
	const struct secret_walk w = { .visit = decrypt_member,
		                       .words = config_words(c, "login_secret"),
		                       .current = current };
	json_t *record = json_loadb((const char *)stored.p, stored.n, 0, NULL);
	const struct secret_census census = walk_secrets(w, key, record);

	json_decref(record);
	return census;
}

/* ---- prints ---- */

static uint64_t blind_with_word(struct bytes word, uint64_t print)
{
	uint8_t digest[SECRET_DIGEST_SIZE];

	if (print == 0 || word.n == 0)
		return print != 0;
	secret_digest(for_prints, word, bytes_make(&print, sizeof(print)), digest);
	memcpy(&print, digest, sizeof(print));
	return print | 1;
}

uint64_t login_secret_blind(const struct config *c, uint64_t print)
{
	struct bytes word;

	return blind_with_word(config_word(c, "login_secret", 0, &word) ? word : BYTES_NONE, print);
}

bool login_secret_has_blinded(const struct config *c, uint64_t print, uint64_t blinded)
{
	for (struct bytes word, rest = config_words(c, "login_secret"); words_next(&rest, &word);) {
		if (blind_with_word(word, print) == blinded)
			return true;
	}
	return print == 0 && blinded == 0;
}
