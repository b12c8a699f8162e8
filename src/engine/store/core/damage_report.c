/* damage_report.c - the file has a row for each finding: u8 kind, u64 number. */
#include "damage_report.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "cursor.h"
#include "file.h"
#include "thread.h"

#define REPORT_WAITING "damage-report"
#define REPORT_OPEN "damage-report.open"
#define MAX_REPORTED 100000 /* of each kind */
#define REPORT_ROW 9
#define REPORT_ACCEPT_MS 3000
#define REPORT_REPAIR_MS 120000
#define REPORT_POLL_US 20000

enum reported_kind { REPORTED_ENTRY = 1, REPORTED_PACK, REPORTED_OTHER };

void damage_report_fini(struct damage_report *r)
{
	number_set_fini(&r->entries);
	number_set_fini(&r->packs);
}

static void read_report_file(const char *path, struct damage_report *r)
{
	struct buffer file = { 0 };
	struct cursor c;
	uint64_t number;
	uint8_t kind;
	int error;

	(void)file_read_all(path, (2 * MAX_REPORTED + 1) * REPORT_ROW, &file, &error, NULL);
	for (c = cursor_of(buffer_bytes(&file)); cursor_u8(&c, &kind) && cursor_u64le(&c, &number);) {
		r->wants_check = r->wants_check || kind == REPORTED_OTHER;
		if (number != 0 && (kind == REPORTED_ENTRY || kind == REPORTED_PACK))
			number_set_add(kind == REPORTED_ENTRY ? &r->entries : &r->packs, number);
	}
	buffer_fini(&file);
}

/* Append a row for each number of EARLIER and MORE. */
static void add_report_rows(struct buffer *to, enum reported_kind kind, struct number_set *earlier,
                            const struct number_set *more)
{
	for (size_t i = 0; i < more->count; i++)
		number_set_add(earlier, more->at[i]);
	number_set_sort(earlier);
	for (size_t i = 0; i < earlier->count && i < MAX_REPORTED; i++) {
		buffer_add_u8(to, (uint8_t)kind);
		buffer_add_u64le(to, earlier->at[i]);
	}
}

bool damage_report_send(const char *dir, const struct damage_report *r, struct fault *why)
{
	char *path = must_printf("%s/" REPORT_WAITING, dir);
	struct damage_report earlier = { 0 };
	struct buffer file = { 0 };
	bool ok;

	read_report_file(path, &earlier);
	add_report_rows(&file, REPORTED_ENTRY, &earlier.entries, &r->entries);
	add_report_rows(&file, REPORTED_PACK, &earlier.packs, &r->packs);
	if (earlier.wants_check || r->wants_check) {
		buffer_add_u8(&file, REPORTED_OTHER);
		buffer_add_u64le(&file, 0);
	}
	ok = file_replace(path, buffer_bytes(&file), 0600, why);
	damage_report_fini(&earlier);
	buffer_fini(&file);
	free(path);
	return ok;
}

bool damage_report_await(const char *dir)
{
	const uint64_t began = clock_mono_ms();

	for (;;) {
		/* In this order, because the member renames the one to the other. */
		const bool is_waiting = file_exists_in(dir, REPORT_WAITING);
		const bool is_open = file_exists_in(dir, REPORT_OPEN);

		if (!is_waiting && !is_open)
			return true;
		if (clock_mono_ms() - began > (is_open ? REPORT_REPAIR_MS : REPORT_ACCEPT_MS))
			return false;
		thread_sleep_us(REPORT_POLL_US);
	}
}

bool damage_report_exists(const char *dir)
{
	return file_exists_in(dir, REPORT_WAITING);
}

void damage_report_open(const char *dir, struct damage_report *r)
{
	char *waiting = must_printf("%s/" REPORT_WAITING, dir), *opened = must_printf("%s/" REPORT_OPEN, dir);

	read_report_file(opened, r);
	if (rename(waiting, opened) == 0)
		read_report_file(opened, r);
	free(waiting);
	free(opened);
}

void damage_report_close(const char *dir)
{
	(void)file_remove_in(dir, REPORT_OPEN, NULL);
}
