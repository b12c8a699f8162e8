/* store_identity.c - the small text file that says whose partition it is in. */
#include "store_identity.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>
#include <unistd.h>
#include <xxhash.h>

#include "alloc.h"
#include "damaged_files.h"
#include "file.h"
#include "partition_files.h"

#define IDENTITY_FILE "identity"
#define FILE_MAX 2048

/* Take "NAME VALUE\n" off *REST. VALUE goes to TO, of SIZE. */
static bool take_line(struct bytes *rest, const char *name, char *to, size_t size)
{
	size_t n = bytes_find(*rest, '\n');
	struct bytes line = bytes_sub(*rest, 0, n), value;
	size_t mark = bytes_find(line, ' ');

	value = bytes_from(line, mark + 1);
	if (n >= rest->n || mark >= line.n || !bytes_equal_str(bytes_sub(line, 0, mark), name) || value.n >= size ||
	    bytes_find(value, '\0') < value.n)
		return false;
	memcpy(to, value.p, value.n);
	to[value.n] = '\0';
	*rest = bytes_from(*rest, n + 1);
	return true;
}

static uint64_t sum_of(struct bytes text)
{
	return XXH3_64bits(text.p, text.n);
}

static bool parse_identity(struct bytes text, struct store_identity *id)
{
	struct bytes rest = text;
	char version[8], run[24], replaces[8], sum[24], is[24];

	if (!take_line(&rest, "roost-identity", version, sizeof(version)) || strcmp(version, "1") != 0 ||
	    !take_line(&rest, "server", id->server, sizeof(id->server)) ||
	    !take_line(&rest, "member", id->member, sizeof(id->member)) ||
	    !take_line(&rest, "id", id->id, sizeof(id->id)) || !take_line(&rest, "run", run, sizeof(run)) ||
	    !take_line(&rest, "tokens", id->tokens, sizeof(id->tokens)) ||
	    !take_line(&rest, "replaces", replaces, sizeof(replaces)))
		return false;
	(void)snprintf(is, sizeof(is), "%016llx", (unsigned long long)sum_of(bytes_sub(text, 0, text.n - rest.n)));
	id->replaces = strcmp(replaces, "yes") == 0;
	return take_line(&rest, "hash", sum, sizeof(sum)) && strcmp(sum, is) == 0 && rest.n == 0 &&
	       bytes_to_u64(bytes_of(run), UINT64_MAX - 1, &id->run) && id->run > 0 && strlen(id->id) == 16;
}

/* No other file has this content, and a member cannot start without it. It is so short that the hash identifies a
 * single flipped bit. TEXT is unchanged afterwards. */
static bool parse_corrected_identity(struct buffer *text, struct store_identity *id)
{
	bool is_found = false;

	for (size_t bit = 0; !is_found && bit < 8 * text->n; bit++) {
		const uint8_t mask = (uint8_t)(1u << bit % 8);

		text->p[bit / 8] ^= mask;
		is_found = parse_identity(buffer_bytes(text), id);
		text->p[bit / 8] ^= mask;
	}
	return is_found;
}

/* DAMAGED gets the content of a file that had to be corrected. */
static bool read_identity(const char *dir, struct store_identity *id_r, struct buffer *damaged, struct fault *why)
{
	char *path = must_printf("%s/" IDENTITY_FILE, dir);
	struct buffer text = { 0 };
	int no = 0;
	bool ok;

	*id_r = (struct store_identity){ 0 };
	ok = file_read_all(path, FILE_MAX, &text, &no, why);
	if (!ok || parse_identity(buffer_bytes(&text), id_r)) {
		/* There is nothing to correct. */
	} else if (parse_corrected_identity(&text, id_r)) {
		buffer_add(damaged, buffer_bytes(&text));
	} else {
		*id_r = (struct store_identity){ 0 };
		ok = fault_set(
			why, FAULT_OPERATOR,
			"%s: damaged, or of a newer version: if this partition is this member's, remove the file and start again",
			path);
	}
	buffer_fini(&text);
	free(path);
	return ok || no == ENOENT;
}

bool store_identity_read(const char *dir, struct store_identity *id_r, struct fault *why)
{
	struct buffer damaged = { 0 };
	const bool ok = read_identity(dir, id_r, &damaged, why);

	buffer_fini(&damaged);
	return ok;
}

/* For the process that is about to replace the file: a damaged one is kept, so that the status names it. */
static bool read_identity_for_run(const char *dir, struct store_identity *id_r, struct fault *why)
{
	char *aside = must_printf("%s/identity.damaged", dir);
	struct buffer damaged = { 0 };
	const bool ok = read_identity(dir, id_r, &damaged, why);

	if (damaged.n > 0)
		(void)file_replace(aside, buffer_bytes(&damaged), 0600, NULL);
	damaged_files_add(aside);
	buffer_fini(&damaged);
	free(aside);
	return ok;
}

static bool write_identity(const char *dir, const struct store_identity *id, struct fault *why)
{
	struct buffer text = { 0 };

	buffer_addf(&text, "roost-identity 1\nserver %s\nmember %s\nid %s\nrun %llu\ntokens %s\nreplaces %s\n",
	            id->server, id->member, id->id, (unsigned long long)id->run, id->tokens,
	            id->replaces ? "yes" : "no");
	buffer_addf(&text, "hash %016llx\n", (unsigned long long)sum_of(buffer_bytes(&text)));
	return store_write_file(dir, IDENTITY_FILE, &text, why);
}

static bool is_of(const struct store_identity *id, const char *server, const char *member)
{
	return id->id[0] == '\0' || (strcasecmp(id->server, server) == 0 && strcmp(id->member, member) == 0);
}

bool store_has_journal(const char *dir)
{
	char *path = must_printf("%s/journal", dir);
	DIR *d = opendir(path);
	struct dirent *e = NULL;

	if (d != NULL) {
		do
			e = readdir(d);
		while (e != NULL && e->d_name[0] == '.');
		(void)closedir(d);
	}
	free(path);
	return e != NULL;
}

/* A new partition that was first started under a wrong name: no process has joined with it, it holds nothing, and may
 * be anybody's. */
static bool is_unused(const char *dir, const struct store_identity *id)
{
	return id->run == 1 && !id->replaces && !store_has_journal(dir);
}

bool store_identity_check(const char *dir, const char *server, const char *member, struct fault *why)
{
	struct store_identity id;

	if (!store_identity_read(dir, &id, why))
		return false;
	return is_of(&id, server, member) || is_unused(dir, &id) ||
	       fault_set(
		       why, FAULT_TAKEN,
		       "%s is the partition of member %s of %s, and the configuration is that of member %s of %s: correct \"member\" and "
		       "\"servername\", or use the right disk; \"roost replace\" gives it to another member",
		       dir, id.member, id.server, member, server);
}

static bool choose_random(char to[17], struct fault *why)
{
	uint64_t random;

	if (getrandom(&random, sizeof(random), 0) != (ssize_t)sizeof(random))
		return fault_errno(why, FAULT_OPERATOR, errno, "random bytes");
	(void)snprintf(to, 17, "%016llx", (unsigned long long)random);
	return true;
}

static bool make_identity(struct store_identity *id, const char *server, const char *member, struct fault *why)
{
	*id = (struct store_identity){ .run = 1 };
	if (strlen(server) > IDENTITY_NAME_MAX || strlen(member) > IDENTITY_NAME_MAX)
		return fault_set(why, FAULT_OPERATOR, "the name of the server or member is longer than %d bytes",
		                 IDENTITY_NAME_MAX);
	(void)snprintf(id->server, sizeof(id->server), "%s", server);
	(void)snprintf(id->member, sizeof(id->member), "%s", member);
	return choose_random(id->id, why) && choose_random(id->tokens, why);
}

bool store_identity_begin(const char *dir, const char *server, const char *member, struct store_identity *id_r,
                          struct fault *why)
{
	struct store_identity next;
	bool ok = read_identity_for_run(dir, id_r, why);

	if (!ok)
		return false;
	next = *id_r;
	if (next.id[0] == '\0' ||
	    !is_of(&next, server, member)) { /* store_identity_check() has found that it is unused */
		ok = make_identity(&next, server, member, why);
	} else {
		char token[17];

		ok = choose_random(token, why);
		/* The oldest may be cut off. */
		(void)snprintf(next.tokens, sizeof(next.tokens), "%s%s%.*s", token, id_r->tokens[0] != '\0' ? "," : "",
		               (int)sizeof(next.tokens) - 18, id_r->tokens);
		next.tokens[sizeof(next.tokens) - 1] = '\0';
	}
	ok = ok && write_identity(dir, &next, why);
	if (ok)
		*id_r = next;
	return ok;
}

bool store_identity_change(struct store_identity *id, struct fault *why)
{
	struct store_identity next;

	if (!make_identity(&next, id->server, id->member, why))
		return false;
	next.replaces = id->replaces;
	*id = next;
	return true;
}

bool store_identity_renew(const char *dir, struct store_identity *id, struct fault *why)
{
	struct store_identity next = *id;

	if (!store_identity_change(&next, why) || !write_identity(dir, &next, why))
		return false;
	*id = next;
	return true;
}

bool store_identity_settle(const char *dir, const struct store_identity *id, struct fault *why)
{
	struct store_identity now = *id;

	now.replaces = false;
	now.run++;
	now.tokens[0] = '\0';
	return write_identity(dir, &now, why);
}

bool store_identity_replace(const char *dir, const char *server, const char *member, bool replaces, struct fault *why)
{
	struct store_identity id;
	int fd;
	bool ok;

	if (!file_make_dirs(dir, 0700, why))
		return false;
	fd = store_lock_stopped(dir, why);
	if (fd < 0)
		return false;
	ok = make_identity(&id, server, member, why);
	if (ok) {
		id.replaces = replaces;
		ok = write_identity(dir, &id, why);
	}
	file_close(&fd);
	return ok;
}
