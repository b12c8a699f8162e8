/* rotation_plan_key.c - gives the hosts a new key for the shared plan, which the holder of a lost disk cannot read.
 *
 * That disk has the old plan key and the TLS keys of all hosts, so neither can protect the new one. Each host therefore
 * makes an *exchange key* for one request, outside /etc/roost, and reports its public half. A MAC under the old plan
 * key keeps a daemon that controls the registry from substituting its own. */
#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base64.h"
#include "clock.h"
#include "file.h"
#include "public_seal.h"
#include "rotation_private.h"

#define EXCHANGE_KEY_PATH ROTATION_LOCAL_DIR "/exchange.key"
#define SCRATCH_KEY_PATH ROTATION_LOCAL_DIR "/scratch.key"
#define MAX_ANSWER_WAIT_S 60

/* 0: the file is missing or damaged. */
static uint64_t newest_key_id(const char *path)
{
	struct keyring *keys = keyring_open(path, false, &(struct fault){ 0 });
	const uint64_t id = keys != NULL ? keyring_newest(keys) : 0;

	keyring_close(&keys);
	return id;
}

/* JSON cannot hold all numbers of 64 bits, so the state has the id as text. */
static uint64_t offered_key_id(const json_t *state)
{
	uint64_t id;

	return bytes_to_u64(json_get_bytes(state, "plan_key"), UINT64_MAX, &id) ? id : 0;
}

const char *plan_key_path(struct setup *s, uint64_t id)
{
	const char *next = rotation_path(s, NEXT_PLAN_KEY_FILE);

	if (id != 0 && newest_key_id(next) == id)
		return next;
	return rotation_path(s, PLAN_KEY_FILE);
}

uint64_t plan_key_of_revision(struct setup *s, const json_t *revision)
{
	const char *text = json_get_text(json_object_get(revision, "files"), ROTATION_FILE);
	const json_t *state = setup_keep_json(s, json_loads(text, 0, NULL));

	return json_get_number(state, "stage") >= ROTATION_ACCEPTED ? offered_key_id(state) : 0;
}

bool plan_key_advance(struct setup *s, struct fault *why)
{
	const char *used = plan_key_path(s, plan_key_of_revision(s, s->revision));
	const char *present = rotation_path(s, PLAN_KEY_FILE);

	if (strcmp(used, present) == 0)
		return true;
	if (rename(used, present) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", used);
	return file_sync_dir(rotation_path(s, "private"), why);
}

/* A value in hexadecimal that only the holders of the newest key of the file PATH can compute for TEXT. */
static const char *derive_from_key_file(struct setup *s, const char *path, const char *purpose, const char *text,
                                        struct fault *why)
{
	struct keyring *keys = keyring_open(path, false, why);
	struct seal_key *derived = arena_alloc(&s->arena, sizeof(*derived));
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer hex = { 0 };
	bool ok;

	if (keys == NULL)
		return NULL;
	ok = keyring_derive(keys, keyring_newest(keys), purpose, SHA256((const uint8_t *)text, strlen(text), digest),
	                    derived, why);
	keyring_close(&keys);
	if (!ok)
		return NULL;
	buffer_add_hex(&hex, bytes_make(derived->secret, sizeof(derived->secret)));
	return arena_adopt_str(&s->arena, &hex);
}

const char *plan_key_derive_recovery_key(struct setup *s, const char *plan_key, struct fault *why)
{
	return derive_from_key_file(s, plan_key, "recovery key", "", why);
}

const char *plan_key_prove(struct setup *s, const char *purpose, const char *text, struct fault *why)
{
	return derive_from_key_file(s, rotation_path(s, PLAN_KEY_FILE), purpose, text, why);
}

static const char *public_half(struct setup *s, const char *path, struct fault *why)
{
	struct buffer text = { 0 };
	const bool ok = public_key_of_file(path, &text, why);
	const char *half = arena_adopt_str(&s->arena, &text);

	return ok ? half : NULL;
}

static bool write_local_key(const char *path, const char *text, struct fault *why)
{
	if (!file_make_dirs(ROTATION_LOCAL_DIR, 0700, why))
		return false;
	return file_replace(path, bytes_of(text), 0600, why);
}

/* The exchange. */

static const char *current_request(struct setup *s)
{
	return json_get_text(json_object_get(s->revision, "files"), ROTATION_REQUEST_FILE);
}

/* The MAC ties the public key to the request and to the machine, so neither an earlier answer nor that of a retired
 * machine can be repeated. */
static const char *write_answer(struct setup *s, const json_t *host, const char *public_key, struct fault *why)
{
	const char *signed_text = arena_printf(&s->arena, "%s %s %s", current_request(s), json_get_text(host, "key"),
	                                       public_key);
	const char *mac = plan_key_prove(s, "exchange key", signed_text, why);

	return mac != NULL ? arena_printf(&s->arena, "%s %s", public_key, mac) : NULL;
}

/* The first line of the file is a comment with the request. */
static bool provide_exchange_key(struct setup *s, struct fault *why)
{
	const char *heading = arena_printf(&s->arena, "# %s\n", current_request(s)), *key;
	struct bytes present = BYTES_NONE;

	(void)setup_read(s, EXCHANGE_KEY_PATH, &present, NULL);
	if (bytes_starts(present, bytes_of(heading)))
		return true;
	if ((key = rotation_random_key(s, why)) == NULL)
		return false;
	return write_local_key(EXCHANGE_KEY_PATH, arena_printf(&s->arena, "%s%s\n", heading, key), why);
}

static const char *make_own_answer(struct setup *s, struct fault *why)
{
	const char *public_key;

	if (!provide_exchange_key(s, why))
		return NULL;
	if ((public_key = public_half(s, EXCHANGE_KEY_PATH, why)) == NULL)
		return NULL;
	return write_answer(s, plan_own_host(s), public_key, why);
}

const char *plan_key_answer(struct setup *s)
{
	const char *answer;
	struct fault why;

	if (current_request(s)[0] == '\0' || plan_own_host(s) == NULL)
		return "";
	if ((answer = make_own_answer(s, &why)) != NULL)
		return answer;
	(void)printf("warning: this host cannot receive a new key for the plan: %s\n", why.what);
	return "";
}

/* False: ANSWER is not that of HOST to the current request. */
static bool read_answer(struct setup *s, const json_t *host, struct bytes answer, struct public_key *key_r)
{
	const struct bytes public_key = bytes_sub(answer, 0, bytes_find(answer, ' '));
	const struct bytes right = bytes_of(
		write_answer(s, host, arena_str(&s->arena, public_key), &(struct fault){ 0 }));

	if (right.n == 0 || right.n != answer.n || CRYPTO_memcmp(right.p, answer.p, right.n) != 0)
		return false;
	return public_key_parse(public_key, key_r);
}

static bool await_answer(struct setup *s, const json_t *host, struct public_key *key_r, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + (s->wait_s < MAX_ANSWER_WAIT_S ? s->wait_s : MAX_ANSWER_WAIT_S) * 1000;

	do {
		s->lacks_directory = false;
		if (read_answer(s, host, json_get_bytes(host_record_of(host_records_read(s), host), "exchange"), key_r))
			return true;
	} while (setup_pause_until(end));
	return fault_set(why, FAULT_OPERATOR,
	                 "%s has sent no valid public key, so no secret was changed. Check that it runs this release, "
	                 "and see `journalctl -u " HOST_SERVICE "` there",
	                 json_get_text(host, "name"));
}

static bool add_envelope(struct setup *s, json_t *envelopes, const json_t *host, const char *plan_key,
                         struct fault *why)
{
	struct buffer sealed = { 0 }, text = { 0 };
	struct public_key key;
	bool ok;

	if (!await_answer(s, host, &key, why))
		return false;
	ok = public_seal(&key, bytes_of(json_get_text(host, "key")), bytes_of(plan_key), &sealed, why);
	base64_encode(&text, buffer_bytes(&sealed));
	registry_set_text(envelopes, json_get_text(host, "key"), buffer_bytes(&text));
	buffer_fini(&sealed);
	buffer_fini(&text);
	return ok;
}

/* Add the id of PLAN_KEY to STATE, and the public half of the recovery key that is derived from it. */
static bool describe_plan_key(struct setup *s, json_t *state, const char *plan_key, struct fault *why)
{
	const char *recovery_key, *public_key;

	if (!write_local_key(SCRATCH_KEY_PATH, plan_key, why))
		return false;
	registry_set_text(state, "plan_key",
	                  bytes_of(arena_printf(&s->arena, "%" PRIu64, newest_key_id(SCRATCH_KEY_PATH))));
	if ((recovery_key = plan_key_derive_recovery_key(s, SCRATCH_KEY_PATH, why)) == NULL)
		return false;
	if (!write_local_key(SCRATCH_KEY_PATH, recovery_key, why))
		return false;
	if ((public_key = public_half(s, SCRATCH_KEY_PATH, why)) == NULL)
		return false;
	registry_set_text(state, "backup_public_key", bytes_of(public_key));
	return file_remove_in(ROTATION_LOCAL_DIR, "scratch.key", why);
}

bool plan_key_offer(struct setup *s, json_t *state, struct fault *why)
{
	json_t *envelopes = json_object(), *host;
	const char *plan_key = rotation_random_key(s, why);
	size_t i;

	(void)json_object_set_new(state, "envelopes", envelopes);
	if (plan_key == NULL)
		return false;
	if (!site_copy_put(s, s->dir, ROTATION_REQUEST_FILE, json_get_bytes(state, "id"), why))
		return false;
	if (!plan_publish(s, plan_summary(s), why))
		return false;
	host_report(s, NULL);
	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		if (!add_envelope(s, envelopes, host, plan_key, why))
			return false;
	}
	return describe_plan_key(s, state, plan_key, why);
}

static bool open_envelope(struct setup *s, struct bytes envelope, const char **plan_key_r, struct fault *why)
{
	struct keyring *keys = keyring_open(EXCHANGE_KEY_PATH, false, why);
	struct buffer sealed = { 0 }, plain = { 0 };
	bool ok;

	if (keys == NULL)
		return false;
	(void)base64_decode(&sealed, envelope);
	ok = public_unseal(keys, buffer_bytes(&sealed), &plain, why);
	*plan_key_r = arena_adopt_str(&s->arena, &plain);
	buffer_fini(&sealed);
	keyring_close(&keys);
	return ok;
}

bool plan_key_accept(struct setup *s, const json_t *state, struct fault *why)
{
	const char *path = rotation_path(s, NEXT_PLAN_KEY_FILE), *plan_key;
	const struct bytes envelope = json_get_bytes(json_object_get(state, "envelopes"), host_own_key_digest(s));

	if (newest_key_id(path) == offered_key_id(state))
		return true;
	if (!open_envelope(s, envelope, &plan_key, why))
		return fault_context(why,
		                     "this host cannot decrypt the plan's new key; invite it again from another host");
	return file_replace(path, bytes_of(arena_printf(&s->arena, "%s\n", plan_key)), 0600, why);
}
