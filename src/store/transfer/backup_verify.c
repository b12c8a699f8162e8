/* backup_verify.c - checking the bases of a backup. */
#include <stdlib.h>

#include "alloc.h"
#include "backup_base.h"
#include "checkpoint_file.h"
#include "index.h"
#include "store_backup.h"

struct check {
	struct journal *j;
	uint64_t missing;
};

static bool check_record(void *arg, size_t table, struct bytes key, struct bytes value, struct fault *why)
{
	struct check *c = arg;
	struct bytes head, body;
	struct index_body b;
	struct fault ignored;

	(void)why;
	if (table == T_BODY &&
	    (!index_decode_body(value, &b) || !journal_find(c->j, key_read_u64(key, 0), &head, &body, &ignored) ||
	     body.n != b.stored))
		c->missing++;
	return true;
}

static uint64_t verify_base(const char *dir, lsn_t base, FILE *out)
{
	char *path = must_printf("%s/%016llx", dir, (unsigned long long)base);
	struct journal j;
	struct check c = { .j = &j };
	struct checkpoint_reader r = { .record = check_record, .arg = &c };
	struct fault why;
	uint64_t problems = 0;

	if (!backup_open_base(&j, dir, base, &why)) {
		(void)fprintf(out, "%s\n", why.what);
		free(path);
		return 1;
	}
	if (!checkpoint_file_read(path, base, &r, &why)) {
		(void)fprintf(out, "%s\n", why.what);
		problems++;
	}
	checkpoint_reader_fini(&r);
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
		(void)fprintf(out, "base %llu: whole, to be restored as of entry %llu to %llu\n",
		              (unsigned long long)base, (unsigned long long)base, (unsigned long long)j.last);
	journal_close(&j);
	free(path);
	return problems;
}

bool store_backup_verify(const char *dir, FILE *out, uint64_t *problems_r, struct fault *why)
{
	lsn_t *bases;
	size_t count;

	*problems_r = 0;
	if (!backup_list_bases(dir, &bases, &count, why))
		return false;
	for (size_t i = 0; i < count; i++)
		*problems_r += verify_base(dir, bases[i], out);
	free(bases);
	return count > 0 || fault_set(why, FAULT_OPERATOR, "%s: holds no base", dir);
}
