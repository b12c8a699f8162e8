/* backup_verify.c - checking the bases of a backup. */
#include <stdlib.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_damage.h"
#include "backup_packs.h"
#include "backup_set.h"
#include "checkpoint_file.h"
#include "index.h"
#include "store_backup.h"

struct check {
	struct journal *j;
	struct number_set packed;
	uint64_t missing;
};

static void check_body(void *arg, lsn_t lsn, const struct index_body *b)
{
	struct check *c = arg;
	struct bytes head, body;
	struct fault ignored;

	if (b != NULL && number_set_has(&c->packed, lsn))
		return;
	if (b == NULL || !journal_find(c->j, lsn, &head, &body, &ignored) || !index_body_fits(b, body.n))
		c->missing++;
}

/* WRITTEN: the last entry according to the manifest. */
static uint64_t verify_base(const char *dir, lsn_t base, lsn_t written, FILE *out)
{
	char *path = must_printf("%s/%016llx", dir, (unsigned long long)base);
	struct journal j;
	struct check c = { .j = &j };
	struct checkpoint_reader r = { .body = check_body, .arg = &c };
	struct fault why;
	uint64_t problems = 0;

	if (!backup_open_base(&j, dir, base, &why)) {
		(void)fprintf(out, "%s\n", why.what);
		free(path);
		return 1;
	}
	if (j.last < written) {
		(void)fprintf(out, "%s: the last segments, with entries %llu to %llu, are missing\n", path,
		              (unsigned long long)j.last + 1, (unsigned long long)written);
		problems++;
	}
	if (backup_damage_exists(path)) {
		(void)fprintf(out, "%s: was made from a damaged member or has failed a check, and may lack messages\n",
		              path);
		problems++;
	}
	problems += backup_packs_verify(path, &c.packed, out);
	if (!backup_check_files(&j, base, j.last, &why) || !checkpoint_file_read(path, base, &r, &why)) {
		(void)fprintf(out, "%s\n", why.what);
		problems++;
	}
	checkpoint_reader_fini(&r);
	number_set_fini(&c.packed);
	if (c.missing > 0) {
		(void)fprintf(out, "%s: %llu messages are missing\n", path, (unsigned long long)c.missing);
		problems += c.missing;
	}
	for (size_t i = 0; i < j.count; i++)
		problems += journal_verify_segment(&j, i, j.last, out);
	for (lsn_t lsn = base + 1; lsn <= j.last; lsn++) {
		struct bytes head, body;

		if (journal_find(&j, lsn, &head, &body, &why))
			continue;
		(void)fprintf(out, "%s: entry %llu is missing\n", path, (unsigned long long)lsn);
		problems++;
	}
	if (problems == 0)
		(void)fprintf(out, "full backup %llu: complete, can be restored to any entry from %llu to %llu\n",
		              (unsigned long long)base, (unsigned long long)base, (unsigned long long)j.last);
	journal_close(&j);
	free(path);
	return problems;
}

bool backup_base_is_intact(const char *dir, lsn_t base)
{
	/* A stream without a write function discards its output. */
	FILE *nowhere = fopencookie(NULL, "w", (cookie_io_functions_t){ 0 });
	struct backup_manifest m = { 0 };
	struct fault ignored;
	bool is_intact;

	(void)backup_manifest_read(dir, &m, &ignored);
	is_intact = verify_base(dir, base, backup_manifest_last(&m, base), nowhere != NULL ? nowhere : stderr) == 0;
	backup_manifest_fini(&m);
	if (nowhere != NULL)
		(void)fclose(nowhere);
	return is_intact;
}

bool backup_mark_damaged_bases(const char *dir)
{
	struct number_set none = { 0 };
	bool has_marked = false;
	struct fault ignored;
	lsn_t *bases = NULL;
	size_t count = 0;

	(void)backup_list_bases(dir, &bases, &count, &ignored);
	for (size_t i = 0; i < count; i++) {
		char *path = must_printf("%s/%016llx", dir, (unsigned long long)bases[i]);

		if (!backup_damage_exists(path) && !backup_base_is_intact(dir, bases[i]))
			has_marked = backup_damage_write(path, &none, &ignored) || has_marked;
		free(path);
	}
	free(bases);
	return has_marked;
}

/* Operators may remove old bases, but not the newest. */
static uint64_t verify_manifest(const char *dir, const struct backup_manifest *m, lsn_t newest, FILE *out)
{
	uint64_t problems = 0;

	if (m->lost != NULL) {
		(void)fprintf(out, "%s/%s is missing or damaged; the next backup writes it again\n", dir, m->lost);
		problems++;
	}
	if (m->base_count > 0 && newest < m->bases[0].base) {
		(void)fprintf(out, "%s/%016llx: the newest full backup is missing\n", dir,
		              (unsigned long long)m->bases[0].base);
		problems++;
	}
	return problems;
}

bool store_backup_verify(const char *dir, FILE *out, uint64_t *problems_r, struct fault *why)
{
	struct backup_manifest m;
	lsn_t *bases;
	size_t count;

	*problems_r = 0;
	if (!backup_list_bases(dir, &bases, &count, why))
		return false;
	if (!backup_manifest_read(dir, &m, why)) {
		(void)fprintf(out, "%s\n", why->what);
		++*problems_r;
	}
	*problems_r += verify_manifest(dir, &m, count > 0 ? bases[0] : 0, out);
	for (size_t i = 0; i < count; i++)
		*problems_r += verify_base(dir, bases[i], backup_manifest_last(&m, bases[i]), out);
	backup_manifest_fini(&m);
	free(bases);
	return count > 0 || fault_set(why, FAULT_OPERATOR, "%s: contains no full backup", dir);
}
