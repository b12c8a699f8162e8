/* users_file.c - the text form of a user, and the changes that the command line makes to the file. */
#include <errno.h>
#include <fcntl.h>
#include <gsasl.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>

#include "alloc.h"
#include "base64.h"
#include "file.h"
#include "typed_text.h"
#include "user_name.h"
#include "users_private.h"

#define USERS_FILE_MAX (256 * 1024 * 1024)
#define SALT_SIZE 16

static const struct bytes scheme = { (const uint8_t *)"SCRAM-SHA-256$", 14 };

char *users_prepare(struct bytes text)
{
	char *in = bytes_to_str(text);
	char *out = NULL;

	if (strlen(in) == text.n && gsasl_saslprep(in, GSASL_ALLOW_UNASSIGNED, &out, NULL) == GSASL_OK) {
		char *copy = must_strdup(out);

		explicit_bzero(in, text.n);
		explicit_bzero(out, strlen(out));
		free(in);
		gsasl_free(out);
		return copy;
	}
	return in;
}

bool users_derive(struct bytes password, struct users_key *key, uint8_t *client_r)
{
	char *prepared = users_prepare(password);
	uint8_t salted[USERS_KEY_SIZE], client[USERS_KEY_SIZE];
	unsigned n = USERS_KEY_SIZE;
	bool ok = PKCS5_PBKDF2_HMAC(prepared, (int)strlen(prepared), key->salt, (int)key->salt_size,
	                            (int)key->iterations, EVP_sha256(), USERS_KEY_SIZE, salted) == 1 &&
	          HMAC(EVP_sha256(), salted, USERS_KEY_SIZE, (const uint8_t *)"Client Key", 10, client, &n) != NULL &&
	          HMAC(EVP_sha256(), salted, USERS_KEY_SIZE, (const uint8_t *)"Server Key", 10, key->server, &n) !=
	                  NULL &&
	          EVP_Digest(client, USERS_KEY_SIZE, key->stored, &n, EVP_sha256(), NULL) == 1;

	if (ok && client_r != NULL)
		memcpy(client_r, client, sizeof(client));
	explicit_bzero(salted, sizeof(salted));
	explicit_bzero(client, sizeof(client));
	explicit_bzero(prepared, strlen(prepared));
	free(prepared);
	return ok;
}

static bool decode(struct bytes text, uint8_t *to, size_t min, size_t max, size_t *n_r)
{
	struct buffer b = { 0 };
	bool ok = base64_decode(&b, text) && b.n >= min && b.n <= max;

	if (ok) {
		memcpy(to, b.p, b.n);
		*n_r = b.n;
	}
	buffer_fini(&b);
	return ok;
}

bool users_key_parse(struct bytes text, const char separators[3], struct users_key *key_r, struct fault *why)
{
	uint64_t iterations;
	size_t n;

	if (!bytes_to_u64(bytes_cut(&text, (uint8_t)separators[0]), 10000000, &iterations) || iterations == 0)
		return fault_set(why, FAULT_OPERATOR, "the number of iterations is wrong");
	key_r->iterations = (uint32_t)iterations;
	key_r->has_second = false;
	if (!decode(bytes_cut(&text, (uint8_t)separators[1]), key_r->salt, 1, USERS_SALT_MAX, &key_r->salt_size))
		return fault_set(why, FAULT_OPERATOR, "the salt is wrong");
	if (!decode(bytes_cut(&text, (uint8_t)separators[2]), key_r->stored, USERS_KEY_SIZE, USERS_KEY_SIZE, &n) ||
	    !decode(text, key_r->server, USERS_KEY_SIZE, USERS_KEY_SIZE, &n))
		return fault_set(why, FAULT_OPERATOR, "a key is wrong");
	return true;
}

/* TEXT is STOREDKEY:SERVERKEY. */
static bool parse_second_keys(struct bytes text, struct users_key *key, struct fault *why)
{
	size_t n;

	key->has_second = true;
	if (!decode(bytes_cut(&text, ':'), key->second_stored, USERS_KEY_SIZE, USERS_KEY_SIZE, &n))
		return fault_set(why, FAULT_OPERATOR, "the second StoredKey is wrong");
	if (!decode(text, key->second_server, USERS_KEY_SIZE, USERS_KEY_SIZE, &n))
		return fault_set(why, FAULT_OPERATOR, "the second ServerKey is wrong");
	return true;
}

bool users_line_parse(struct bytes line, struct users_line *line_r, struct fault *why)
{
	size_t comma;

	*line_r = (struct users_line){ 0 };
	if (typed_is_comment(line))
		return true;
	line_r->name = typed_trim(bytes_cut(&line, ':'));
	line = typed_before_remark(line);
	if (line_r->name.n == 0 || line_r->name.n > USERS_NAME_MAX || !bytes_starts(line, scheme))
		return fault_set(why, FAULT_OPERATOR, "is not NAME:SCRAM-SHA-256$ITERATIONS:SALT$STOREDKEY:SERVERKEY");
	line = bytes_from(line, scheme.n);
	comma = bytes_find(line, ',');
	if (!users_key_parse(bytes_sub(line, 0, comma), ":$:", &line_r->key, why))
		return false;
	if (comma == line.n)
		return true;
	return parse_second_keys(bytes_from(line, comma + 1), &line_r->key, why);
}

void users_key_write(struct buffer *to, const struct users_key *key)
{
	buffer_add(to, scheme);
	buffer_add_u64(to, key->iterations);
	buffer_add_u8(to, ':');
	base64_encode(to, bytes_make(key->salt, key->salt_size));
	buffer_add_u8(to, '$');
	base64_encode(to, bytes_make(key->stored, USERS_KEY_SIZE));
	buffer_add_u8(to, ':');
	base64_encode(to, bytes_make(key->server, USERS_KEY_SIZE));
}

void users_line_write(struct buffer *to, struct bytes name, const struct users_key *key)
{
	buffer_add(to, name);
	buffer_add_u8(to, ':');
	users_key_write(to, key);
	if (key->has_second) {
		buffer_add_u8(to, ',');
		base64_encode(to, bytes_make(key->second_stored, USERS_KEY_SIZE));
		buffer_add_u8(to, ':');
		base64_encode(to, bytes_make(key->second_server, USERS_KEY_SIZE));
	}
	buffer_add_u8(to, '\n');
}

bool users_check_password(struct bytes password, struct fault *why)
{
	return (password.n > 0 && password.n <= USERS_PASSWORD_MAX && bytes_find(password, '\0') == password.n) ||
	       fault_set(why, FAULT_CLIENT, "a password must be 1 to 1024 bytes long and must not contain NUL");
}

bool users_key_make(struct bytes password, uint32_t iterations, struct users_key *key_r, struct fault *why)
{
	*key_r = (struct users_key){ .iterations = iterations, .salt_size = SALT_SIZE };
	if (!users_check_password(password, why))
		return false;
	if (getrandom(key_r->salt, SALT_SIZE, 0) != SALT_SIZE)
		return fault_errno(why, FAULT_OPERATOR, errno, "random numbers");
	return users_derive(password, key_r, NULL) || fault_set(why, FAULT_OPERATOR, "cannot derive the keys");
}

bool users_key_add_second(struct users_key *key, struct bytes second, struct fault *why)
{
	struct users_key derived = *key;

	if (!users_check_password(second, why))
		return false;
	if (!users_derive(second, &derived, NULL))
		return fault_set(why, FAULT_OPERATOR, "cannot derive the keys");
	memcpy(key->second_stored, derived.stored, USERS_KEY_SIZE);
	memcpy(key->second_server, derived.server, USERS_KEY_SIZE);
	key->has_second = true;
	return true;
}

bool users_key_has_stored(const struct users_key *key, const uint8_t stored[USERS_KEY_SIZE])
{
	if (CRYPTO_memcmp(stored, key->stored, USERS_KEY_SIZE) == 0)
		return true;
	return key->has_second && CRYPTO_memcmp(stored, key->second_stored, USERS_KEY_SIZE) == 0;
}

bool users_key_matches(const struct users_key *key, struct bytes password)
{
	struct users_key derived = *key;

	return users_derive(password, &derived, NULL) && users_key_has_stored(key, derived.stored) && password.n > 0;
}

static bool check_name(struct bytes name, struct fault *why)
{
	if (name.n == 0 || name.n > USERS_NAME_MAX)
		return fault_set(why, FAULT_CLIENT, "a user name must be 1 to %d bytes long", USERS_NAME_MAX);
	for (size_t i = 0; i < name.n; i++) {
		if (name.p[i] <= ' ' || name.p[i] == 0x7f || name.p[i] == ':' || name.p[i] == '#' ||
		    typed_blank(bytes_from(name, i)) > 0)
			return fault_set(why, FAULT_CLIENT,
			                 "a user name must not contain spaces, control characters, ':' or '#'");
	}
	return true;
}

bool users_copy_others(const char *path, struct bytes name, struct buffer *b, bool *found_r, struct fault *why)
{
	struct buffer text = { 0 };
	int err;
	bool ok = file_read_all(path, USERS_FILE_MAX, &text, &err, why);
	struct typed_text lines;
	struct bytes line;

	*found_r = false;
	ok = (ok || err == ENOENT) &&
	     (typed_text_open(&lines, buffer_bytes(&text), path, why) || typed_text_fault(&lines, why));
	while (ok && typed_text_line(&lines, &line)) {
		struct users_line parsed;

		ok = users_line_parse(line, &parsed, why);
		if (!ok) {
			(void)typed_text_fault(&lines, why);
		} else if (parsed.name.n > 0 && bytes_equal(parsed.name, name)) {
			*found_r = true;
		} else {
			buffer_add(b, line);
			buffer_add_u8(b, '\n');
		}
	}
	buffer_fini(&text);
	return ok;
}

/* Take the lock beside PATH; closing the descriptor frees it. */
static int lock_file(const char *path, struct fault *why)
{
	char *lock = must_printf("%s.lock", path);
	int fd = file_open(lock, O_RDWR | O_CREAT, 0600, why);

	if (fd >= 0 && flock(fd, LOCK_EX) != 0) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot lock", lock);
		file_close(&fd);
	}
	free(lock);
	return fd;
}

static bool read_key(const char *path, struct bytes name, struct users_key *key_r, struct fault *why)
{
	struct users *u = users_open(path, why);
	bool ok = u != NULL && (users_lookup(u, name, key_r) ||
	                        fault_set(why, FAULT_CLIENT, "%s: no user \"%.*s\"", path, BYTES_FMT(name)));

	users_close(&u);
	return ok;
}

bool users_set_key(const char *path, struct bytes name, const struct users_key *key, struct fault *why)
{
	struct buffer text = { 0 };
	int lock = check_name(name, why) ? lock_file(path, why) : -1;
	bool found, ok = lock >= 0 && users_copy_others(path, name, &text, &found, why);

	if (ok) {
		users_line_write(&text, name, key);
		ok = file_replace(path, buffer_bytes(&text), 0600, why);
	}
	file_close(&lock);
	buffer_fini(&text);
	return ok;
}

bool users_set_password(const char *path, struct bytes name, struct bytes password, uint32_t iterations,
                        struct fault *why)
{
	struct users_key key;

	if (read_key(path, name, &key, &(struct fault){ 0 }) && key.iterations > iterations)
		iterations = key.iterations;
	return users_key_make(password, iterations, &key, why) && users_set_key(path, name, &key, why);
}

bool users_add_second_password(const char *path, struct bytes name, struct bytes second, struct fault *why)
{
	struct users_key key;

	if (!read_key(path, name, &key, why))
		return false;
	if (!users_key_add_second(&key, second, why))
		return false;
	return users_set_key(path, name, &key, why);
}

bool users_delete(const char *path, struct bytes name, struct fault *why)
{
	struct buffer text = { 0 };
	int lock = lock_file(path, why);
	bool found = false;
	bool ok = lock >= 0 && users_copy_others(path, name, &text, &found, why);

	if (ok && !found)
		ok = fault_set(why, FAULT_CLIENT, "%s: no user \"%.*s\"", path, BYTES_FMT(name));
	ok = ok && file_replace(path, buffer_bytes(&text), 0600, why);
	file_close(&lock);
	buffer_fini(&text);
	return ok;
}

bool users_rename(const char *path, struct bytes from, struct bytes to, struct fault *why)
{
	struct buffer text = { 0 };
	struct users_key key;
	bool found = false, ok = check_name(to, why);
	int lock = ok ? lock_file(path, why) : -1;

	ok = ok && lock >= 0 && read_key(path, from, &key, why) && users_exists(path, to, &found, why);
	if (ok && found)
		ok = fault_set(why, FAULT_CLIENT, "%s: there is a user \"%.*s\" already", path, BYTES_FMT(to));
	ok = ok && users_copy_others(path, from, &text, &found, why);
	if (ok) {
		users_line_write(&text, to, &key);
		ok = file_replace(path, buffer_bytes(&text), 0600, why);
	}
	explicit_bzero(&key, sizeof(key));
	file_close(&lock);
	buffer_fini(&text);
	return ok;
}

bool users_exists(const char *path, struct bytes name, bool *found_r, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = users_copy_others(path, name, &text, found_r, why);

	buffer_fini(&text);
	return ok;
}

char *users_spell(const char *path, const struct config *config, struct bytes name, struct fault *why)
{
	struct buffer text = { 0 }, spelled = { 0 };
	bool found, ok = users_copy_others(path, name, &text, &found, why);
	struct bytes rest = buffer_bytes(&text), alike = BYTES_NONE;
	struct users_line line;
	size_t count = 0;
	char *copy = NULL;

	while (ok && !found && rest.n > 0) {
		if (users_line_parse(bytes_cut(&rest, '\n'), &line, why) && user_name_same(config, line.name, name)) {
			alike = line.name;
			count++;
		}
	}
	if (!found && count == 0)
		user_name_canonical(config, name, &spelled);
	else
		buffer_add(&spelled, count == 1 ? alike : name); /* of several none is meant */
	if (ok)
		copy = bytes_to_str(buffer_bytes(&spelled));
	buffer_fini(&text);
	buffer_fini(&spelled);
	return copy;
}
