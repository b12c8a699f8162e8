/*
 * main.c - runs the commands of bench/engines on the prototype.
 *
 * Each line of the input is a command and two numbers. The answer is the processor time of all threads in microseconds,
 * and a checksum.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "prototype.h"

enum { MAX_SAMPLES = 10000 };

const struct engine *engine;
uint64_t checksum;
static uint32_t mailboxes;
static struct value samples[MAX_SAMPLES];
static size_t sample_count;

/* The summaries in the file are separated by NUL. */
static void read_samples(const char *path)
{
	FILE *f = fopen(path, "re");

	if (f == NULL)
		err(1, "%s", path);
	while (sample_count < MAX_SAMPLES) {
		char *text = NULL;
		size_t room = 0;
		ssize_t size = getdelim(&text, &room, '\0', f);

		if (size <= 0)
			break;
		samples[sample_count++] = (struct value){ text, (size_t)size };
	}
	(void)fclose(f);
}

/* Mailboxes receive mail in turns. Each reads the samples in order, from a position of its own. */
static void add(uint32_t count, uint32_t per_turn)
{
	static uint32_t added;

	for (uint32_t done = 0; done < count; done += per_turn) {
		engine->begin(true);
		for (uint32_t i = done; i < done + per_turn && i < count; i++) {
			uint32_t mailbox = added++ % mailboxes, uid = records_add(mailbox, 1000 + added * 7919 % 8000);

			if (sample_count > 0)
				summaries_add(mailbox, uid, samples[(mailbox * 997 + uid) % sample_count]);
		}
		engine->commit();
	}
}

static void look_up(uint32_t count, uint32_t messages)
{
	engine->begin(false);
	srandom(1);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t mailbox = (uint32_t)random() % mailboxes;

		records_look_up(mailbox, (uint32_t)random() % messages);
	}
	engine->commit();
}

static void for_mailboxes(uint32_t first, uint32_t count, bool writes, void (*action)(uint32_t mailbox))
{
	for (uint32_t mailbox = first; mailbox < first + count; mailbox++) {
		engine->begin(writes);
		action(mailbox);
		engine->commit();
	}
}

static void flush(bool is_thorough)
{
	engine->begin(true);
	summaries_flush(is_thorough);
	engine->commit();
}

static void run(const char *command, uint32_t a, uint32_t b)
{
	if (strcmp(command, "add") == 0 && b > 0)
		add(a, b);
	else if (strcmp(command, "look-up") == 0 && b > 0)
		look_up(a, b);
	else if (strcmp(command, "records") == 0)
		for_mailboxes(a, b, false, records_scan);
	else if (strcmp(command, "summaries") == 0)
		for_mailboxes(a, b, false, summaries_scan);
	else if (strcmp(command, "flag") == 0)
		for_mailboxes(a, b, true, records_toggle_flag);
	else if (strcmp(command, "flush") == 0)
		flush(a != 0);
	else if (strcmp(command, "settle") == 0)
		engine->settle(a != 0);
	else
		errx(2, "invalid command: %s", command);
}

static double processor_us(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

int main(int argc, char **argv)
{
	char line[100];

	if (argc != 7)
		errx(2, "usage: index-prototype lmdb|rocksdb RECORDS_PER_ROW none|rows|extents MAILBOXES SAMPLES DIR");
	engine = strcmp(argv[1], "lmdb") == 0 ? &engine_lmdb : &engine_rocksdb;
	records_per_row = (uint32_t)strtoul(argv[2], NULL, 10);
	mailboxes = (uint32_t)strtoul(argv[4], NULL, 10);
	if (records_per_row < 1 || records_per_row > MAX_RECORDS_PER_ROW || mailboxes < 1 || mailboxes > MAX_MAILBOXES)
		errx(2, "the limits are %d records in a row and %d mailboxes", MAX_RECORDS_PER_ROW, MAX_MAILBOXES);
	if (strcmp(argv[3], "none") != 0)
		read_samples(argv[5]);
	engine->open(argv[6]);
	if (strcmp(argv[3], "extents") == 0)
		summaries_use_extents(argv[6]);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char *rest = line, *command = strsep(&rest, " ");
		uint32_t a = rest == NULL ? 0 : (uint32_t)strtoul(rest, &rest, 10),
			 b = rest == NULL ? 0 : (uint32_t)strtoul(rest, NULL, 10);
		double begun = processor_us();

		checksum = 0;
		run(command, a, b);
		printf("%.1f %llu\n", processor_us() - begun, (unsigned long long)checksum);
		(void)fflush(stdout);
	}
	engine->close();
	return 0;
}
