/* backup_manifest.c - reads, writes and prints the manifest of a backup. */
#include "backup_manifest.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>
#include <xxhash.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "utc.h"
#include "words.h"

#define MANIFEST_MAX (16u << 20)
#define MANIFEST_HEAD "roost-backup 1\n"
#define HASH_LINE_BYTES (sizeof("hash 0123456789abcdef\n") - 1)

static const char *const copies[] = { "manifest", "manifest.copy" };

static const struct {
	const char *word, *text;
} states[] = {
	[BACKUP_NO_RUN] = { "none", NULL },
	[BACKUP_IN_SYNC] = { "in-sync", "was in sync" },
	[BACKUP_FOLLOWING] = { "following", "followed its master and may have lacked the newest mail" },
	[BACKUP_STOPPED] = { "stopped", "was in sync when the server stopped" },
	[BACKUP_UNCONFIRMED] = { "unconfirmed", "was stopped; whether it was in sync is not known" },
	[BACKUP_STALE] = { "stale", "was NOT in sync and may have lacked mail" },
};

static void add_hash_line(struct buffer *to, struct bytes text)
{
	buffer_addf(to, "hash %016" PRIx64 "\n", (uint64_t)XXH3_64bits(text.p, text.n));
}

static bool parse_number(struct bytes *line, uint64_t *number_r)
{
	struct bytes word;

	return words_next(line, &word) && bytes_to_u64(word, INT64_MAX, number_r);
}

static bool parse_run(struct bytes line, struct backup_manifest *m)
{
	struct bytes word;

	(void)words_next(&line, &word);
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
		if (!bytes_equal_str(word, states[i].word))
			continue;
		m->run.state = (enum backup_state)i;
		return parse_number(&line, &m->run.time) && parse_number(&line, &m->current_time) &&
		       parse_number(&line, &m->partitions);
	}
	return false;
}

/* Unknown lines are skipped, so that later versions can add some. */
static bool parse_line(struct bytes line, struct backup_manifest *m)
{
	struct bytes key;
	lsn_t base, last;

	(void)words_next(&line, &key);
	if (bytes_equal_str(key, "server"))
		(void)snprintf(m->run.server, sizeof(m->run.server), "%.*s", BYTES_FMT(bytes_trim(line)));
	if (bytes_equal_str(key, "member"))
		(void)snprintf(m->run.member, sizeof(m->run.member), "%.*s", BYTES_FMT(bytes_trim(line)));
	if (bytes_equal_str(key, "run"))
		return parse_run(line, m);
	if (!bytes_equal_str(key, "base"))
		return true;
	if (!parse_number(&line, &base) || !parse_number(&line, &last))
		return false;
	backup_manifest_add_base(m, base, last);
	return true;
}

static bool parse_manifest(struct bytes file, struct backup_manifest *m)
{
	struct buffer hash = { 0 };
	struct bytes text;
	bool ok;

	if (file.n < HASH_LINE_BYTES)
		return false;
	text = bytes_sub(file, 0, file.n - HASH_LINE_BYTES);
	add_hash_line(&hash, text);
	ok = bytes_starts(text, BYTES_LIT(MANIFEST_HEAD)) && bytes_equal(buffer_bytes(&hash), bytes_from(file, text.n));
	buffer_fini(&hash);
	while (ok && text.n > 0)
		ok = parse_line(bytes_cut(&text, '\n'), m);
	return ok;
}

static bool has_base(const char *dir, lsn_t base, const char *suffix)
{
	char *path = must_printf("%s/%016llx%s", dir, (unsigned long long)base, suffix);
	bool has = access(path, F_OK) == 0;

	free(path);
	return has;
}

/* An interrupted run, or one of an older version, may have set bases aside without updating the manifest. */
static void drop_parted_bases(const char *dir, struct backup_manifest *m)
{
	size_t kept = 0;

	for (size_t i = 0; i < m->base_count; i++) {
		if (has_base(dir, m->bases[i].base, "") || !has_base(dir, m->bases[i].base, ".parted"))
			m->bases[kept++] = m->bases[i];
	}
	m->base_count = kept;
}

/* A missing file is no failure: M->exists stays false. */
static bool read_copy(const char *dir, const char *name, struct backup_manifest *m, struct fault *why)
{
	char *path = must_printf("%s/%s", dir, name);
	struct buffer text = { 0 };
	int no = 0;

	*m = (struct backup_manifest){ 0 };
	m->exists = file_read_all(path, MANIFEST_MAX, &text, &no, why) &&
	            (parse_manifest(buffer_bytes(&text), m) ||
	             fault_set(why, FAULT_OPERATOR,
	                       "%s: damaged, or of a newer version; remove %s and %s to use the backup without them",
	                       path, copies[0], copies[1]));
	drop_parted_bases(dir, m);
	buffer_fini(&text);
	free(path);
	return m->exists || no == ENOENT;
}

bool backup_manifest_read(const char *dir, struct backup_manifest *m_r, struct fault *why)
{
	struct backup_manifest second;
	bool first_ok = read_copy(dir, copies[0], m_r, why);
	bool second_ok = read_copy(dir, copies[1], &second, why);

	if (!m_r->exists && second.exists) {
		backup_manifest_fini(m_r);
		*m_r = second;
		m_r->lost = copies[0];
		return true;
	}
	/* The very first write may have been interrupted between the two. */
	if (m_r->exists && !second.exists && m_r->run.state != BACKUP_NO_RUN)
		m_r->lost = copies[1];
	backup_manifest_fini(&second);
	return m_r->exists || (first_ok && second_ok);
}

bool backup_manifest_write(const char *dir, const struct backup_manifest *m, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = true;

	buffer_addf(&text, MANIFEST_HEAD "server %s\nmember %s\nrun %s %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
	            m->run.server, m->run.member, states[m->run.state].word, m->run.time, m->current_time,
	            m->partitions);
	for (size_t i = 0; i < m->base_count; i++)
		buffer_addf(&text, "base %" PRIu64 " %" PRIu64 "\n", m->bases[i].base, m->bases[i].last);
	add_hash_line(&text, buffer_bytes(&text));
	for (size_t i = 0; ok && i < sizeof(copies) / sizeof(copies[0]); i++) {
		char *path = must_printf("%s/%s", dir, copies[i]);

		ok = file_replace(path, buffer_bytes(&text), 0600, why);
		free(path);
	}
	buffer_fini(&text);
	return ok;
}

void backup_manifest_fini(struct backup_manifest *m)
{
	free(m->bases);
	*m = (struct backup_manifest){ 0 };
}

void backup_manifest_add_base(struct backup_manifest *m, lsn_t base, lsn_t last)
{
	m->bases = must_realloc(m->bases, m->base_count + 1, sizeof(*m->bases));
	m->bases[m->base_count++] = (struct backup_extent){ base, last };
}

lsn_t backup_manifest_last(const struct backup_manifest *m, lsn_t base)
{
	for (size_t i = 0; i < m->base_count; i++) {
		if (m->bases[i].base == base)
			return m->bases[i].last;
	}
	return 0;
}

bool backup_manifest_is_foreign(const struct backup_manifest *m, const char *server)
{
	return m->run.server[0] != '\0' && strcasecmp(m->run.server, server) != 0;
}

/* "2026-03-01T04:00:00Z (5 hours ago)" */
static void print_time(uint64_t time, FILE *out)
{
	static const struct {
		int64_t seconds;
		const char *name;
	} units[] = { { 86400, "day" }, { 3600, "hour" }, { 60, "minute" }, { 1, "second" } };
	const int64_t age = clock_wall_s() - (int64_t)time;
	char text[UTC_TEXT];
	size_t i = 0;

	while (units[i].seconds > 1 && age < 2 * units[i].seconds)
		i++;
	utc_text((int64_t)time, UTC_READABLE, text);
	if (age < 0)
		(void)fprintf(out, "%s (in the future)", text);
	else
		(void)fprintf(out, "%s (%" PRId64 " %s%s ago)", text, age / units[i].seconds, units[i].name,
		              age == 1 ? "" : "s");
}

void backup_manifest_print(const struct backup_manifest *m, FILE *out)
{
	if (!m->exists) {
		(void)fputs("backup of an unknown server and age: it has no manifest\n", out);
		return;
	}
	if (m->run.state == BACKUP_NO_RUN) {
		(void)fprintf(out, "backup of server %s, of unknown age: no complete run is recorded\n", m->run.server);
		return;
	}
	(void)fprintf(out, "backup of server %s, made ", m->run.server);
	print_time(m->run.time, out);
	(void)fprintf(out, " from member %s, which %s", m->run.member, states[m->run.state].text);
	if (m->run.state == BACKUP_STALE && m->current_time != 0) {
		(void)fputs("; the last good run was ", out);
		print_time(m->current_time, out);
	}
	(void)fputc('\n', out);
}
