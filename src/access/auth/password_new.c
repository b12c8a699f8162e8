/* password_new.c - checks new passwords, and chooses the scheme and the cost of their hashes.
 *
 * The configuration sets the minimum. A SCRAM key with more iterations passes them on to its successor. Any other
 * stronger hash is followed by Argon2id with at least its memory and work; its user could not use SCRAM before either.
 */
#include <argon2.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base64.h"
#include "chars.h"
#include "password_private.h"
#include "users_private.h"
#include "utf8.h"

#define NEW_SALT_SIZE 16
#define NEW_RESULT_SIZE 32
#define WEAK_ITERATIONS 65536 /* an iterated digest up to this cost is not worth the loss of SCRAM */

static uint64_t higher_cost(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* The tests set a variable instead of the key, because they share their files with releases that lack the key. */
uint32_t password_iterations(const struct config *config)
{
	if (!config_is_set(config, "password_iterations") &&
	    bytes_equal_str(bytes_of(secure_getenv("ROOST_CHEAP_HASHES")), "1"))
		return USERS_ITERATIONS;
	return (uint32_t)config_number(config, "password_iterations");
}

void password_hash_of_key(const struct users_key *key, struct buffer *to)
{
	users_key_write(to, key);
}

static bool write_new_key(struct bytes password, uint64_t iterations, struct buffer *to, struct fault *why)
{
	struct users_key key;

	if (!users_key_make(password, (uint32_t)iterations, &key, why))
		return false;
	users_key_write(to, &key);
	return true;
}

static void add_argon2_field(struct buffer *to, const uint8_t *value, size_t size)
{
	buffer_add_u8(to, '$');
	base64_encode(to, bytes_make(value, size));
	while (to->p[to->n - 1] == '=')
		to->n--;
}

static void choose_argon2_cost(const struct password_cost *old, struct argon2_setting *s)
{
	const uint64_t old_work = higher_cost(old->work_kib, old->iterations * OWASP_WORK_KIB / OWASP_ITERATIONS);
	const uint64_t work = higher_cost(old_work, OWASP_WORK_KIB);

	s->memory_kib = (uint32_t)higher_cost(old->memory_kib, OWASP_MEMORY_KIB);
	s->passes = (uint32_t)((work + s->memory_kib - 1) / s->memory_kib);
	/* Rounding up must not exceed the limit. */
	if ((uint64_t)s->passes * s->memory_kib > MAX_ARGON2_WORK_KIB) {
		s->memory_kib = MAX_MEMORY_KIB;
		s->passes = MAX_ARGON2_WORK_KIB / MAX_MEMORY_KIB;
	}
}

static bool write_new_argon2(struct bytes password, const struct password_cost *old, struct buffer *to,
                             struct fault *why)
{
	struct argon2_setting s = {
		.is_id = true, .version = ARGON2_VERSION_13, .lanes = 1, .salt_size = NEW_SALT_SIZE
	};
	uint8_t result[NEW_RESULT_SIZE];

	choose_argon2_cost(old, &s);
	if (getrandom(s.salt, NEW_SALT_SIZE, 0) != NEW_SALT_SIZE)
		return fault_errno(why, FAULT_OPERATOR, errno, "random numbers");
	if (!users_check_password(password, why) || !password_argon2(&s, password, result, sizeof(result), why))
		return false;
	buffer_addf(to, "$argon2id$v=%u$m=%u,t=%u,p=%u", s.version, s.memory_kib, s.passes, s.lanes);
	add_argon2_field(to, s.salt, s.salt_size);
	add_argon2_field(to, result, sizeof(result));
	return true;
}

bool password_hash_make(const struct config *config, struct bytes password, struct bytes replaced, struct buffer *to,
                        struct fault *why)
{
	const struct password_cost old = password_hash_cost(replaced);
	const uint64_t iterations = password_iterations(config);

	if (strcmp(config_string(config, "password_scheme"), "argon2id") == 0 || old.work_kib > 0 ||
	    (!old.is_scram && old.iterations > higher_cost(iterations, WEAK_ITERATIONS)))
		return write_new_argon2(password, &old, to, why);
	return write_new_key(password, higher_cost(iterations, old.iterations), to, why);
}

static void wipe_plain_text(struct buffer *text)
{
	if (text->p != NULL)
		explicit_bzero(text->p, text->n);
	buffer_fini(text);
}

static bool import_hash(const struct config *config, struct bytes hash, struct bytes replaced, struct buffer *to,
                        struct fault *why)
{
	struct buffer plain = { 0 };
	bool ok = password_hash_plain_text(hash, &plain, why);

	if (ok && plain.n > 0)
		ok = password_hash_make(config, buffer_bytes(&plain), replaced, to, why);
	else if (ok)
		buffer_add(to, hash);
	wipe_plain_text(&plain);
	return ok;
}

bool password_hash_import(const struct config *config, struct bytes hash, struct buffer *to, struct fault *why)
{
	return import_hash(config, hash, BYTES_NONE, to, why);
}

bool password_looks_generated(struct bytes password)
{
	return password.n >= PASSWORD_GENERATED_LENGTH && chars_are_alnum_or(password, "+/=");
}

bool password_check_length(struct bytes password, struct fault *why)
{
	size_t count = 0;

	for (; password.n > 0; count++)
		password = bytes_from(password, utf8_length(password));
	return count >= PASSWORD_MIN_LENGTH ||
	       fault_set(why, FAULT_CLIENT, "the password must have at least %d characters", PASSWORD_MIN_LENGTH);
}

static bool check_strict_length(const struct config *config, struct bytes password, struct fault *why)
{
	return !config_switch(config, "strict_accounts") || password_check_length(password, why);
}

bool password_check_new(const struct config *config, struct bytes password, struct fault *why)
{
	if (password_looks_like_hash(password))
		return fault_set(why, FAULT_CLIENT,
		                 "the password looks like a hash; choose another password, or give it as a hash");
	return check_strict_length(config, password, why);
}

static bool check_password_encoding(struct bytes password, struct fault *why)
{
	for (size_t i = 0, size; i < password.n; i += size) {
		size = utf8_valid(bytes_from(password, i));
		if (size == 0)
			return fault_set(why, FAULT_CLIENT,
			                 "the password is not UTF-8, which is the encoding that clients send");
	}
	return true;
}

bool password_hash_check_new(const struct config *config, struct bytes text, bool is_hash, struct fault *why)
{
	struct buffer plain = { 0 };
	bool ok;

	if (!is_hash)
		return check_password_encoding(text, why) && password_check_new(config, text, why) &&
		       users_check_password(text, why);
	ok = password_hash_plain_text(text, &plain, why) &&
	     (plain.n == 0 || check_strict_length(config, buffer_bytes(&plain), why));
	wipe_plain_text(&plain);
	return ok;
}

bool password_hash_new(const struct config *config, struct bytes text, bool is_hash, struct bytes replaced,
                       struct buffer *to, struct fault *why)
{
	return password_hash_check_new(config, text, is_hash, why) &&
	       (is_hash ? import_hash : password_hash_make)(config, text, replaced, to, why);
}
