/* archive_findings.c - each line is "object NUMBER" or "claim NUMBER". Other lines are ignored. */
#include "archive_findings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "partition_files.h"

#define FINDINGS_FILE "findings"
#define FINDINGS_PER_KIND_MAX 1000000
#define FINDINGS_SIZE_MAX (64u << 20)

static char *findings_path(const char *dir)
{
	return must_printf("%s/" FINDINGS_FILE, dir);
}

static void add_finding_lines(struct buffer *to, const char *kind, const struct number_set *numbers)
{
	for (size_t i = 0; i < numbers->count && i < FINDINGS_PER_KIND_MAX; i++)
		buffer_addf(to, "%s %" PRIu64 "\n", kind, numbers->at[i]);
}

bool archive_findings_write(const char *dir, const struct archive_findings *f, struct fault *why)
{
	struct buffer text = { 0 };

	add_finding_lines(&text, "object", &f->objects);
	add_finding_lines(&text, "claim", &f->claims);
	return store_write_file(dir, FINDINGS_FILE, &text, why);
}

uint64_t archive_findings_version(const char *dir)
{
	char *path = findings_path(dir);
	const uint64_t version = file_version(path);

	free(path);
	return version;
}

static void read_finding_line(struct bytes line, struct bytes prefix, struct number_set *to)
{
	uint64_t number;

	if (bytes_starts(line, prefix) && bytes_to_u64(bytes_from(line, prefix.n), INT64_MAX, &number) && number != 0)
		number_set_add(to, number);
}

bool archive_findings_read(const char *dir, struct archive_findings *f, struct fault *why)
{
	char *path = findings_path(dir);
	struct buffer text = { 0 };
	const bool ok = file_read_all(path, FINDINGS_SIZE_MAX, &text, NULL, why);

	for (struct bytes rest = buffer_bytes(&text); ok && rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n');

		read_finding_line(line, BYTES_LIT("object "), &f->objects);
		read_finding_line(line, BYTES_LIT("claim "), &f->claims);
	}
	buffer_fini(&text);
	free(path);
	return ok;
}

void archive_findings_remove(const char *dir, uint64_t version)
{
	char *path = findings_path(dir);

	if (archive_findings_version(dir) == version)
		(void)unlink(path);
	free(path);
}

void archive_findings_fini(struct archive_findings *f)
{
	number_set_fini(&f->objects);
	number_set_fini(&f->claims);
}
