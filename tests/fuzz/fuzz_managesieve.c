/* fuzz_managesieve.c - a line ends where it ends whatever follows; any string is read as it was written. */
#include "fuzz.h"
#include "managesieve_command.h"

static void check_line(struct bytes line, struct arena *a)
{
	struct managesieve_command cmd;
	struct fault why = { 0 };
	uint64_t size;

	FUZZ_CHECK(managesieve_frame(line, &size) == MANAGESIEVE_COMPLETE && size == line.n);
	FUZZ_CHECK(managesieve_frame(bytes_sub(line, 0, line.n - 1), &size) == MANAGESIEVE_PARTIAL);
	fuzz_touch(managesieve_read_response(line).code);
	if (managesieve_command_parse(line, a, &cmd, &why)) {
		fuzz_touch(cmd.args[0]);
		fuzz_touch(cmd.args[1]);
	} else {
		FUZZ_CHECK(why.kind == FAULT_CLIENT);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size), back;
	struct arena a = { 0 };
	struct buffer out = { 0 };
	uint64_t n;

	if (managesieve_frame(in, &n) == MANAGESIEVE_COMPLETE)
		check_line(bytes_make(data, (size_t)n), &a);
	managesieve_write_string(&out, in);
	FUZZ_CHECK(managesieve_read_string(buffer_bytes(&out), &a, &back) && bytes_equal(back, in));
	buffer_clear(&out);
	managesieve_write_response(&out, "NO (QUOTA)", in);
	check_line(buffer_bytes(&out), &a);
	buffer_fini(&out);
	arena_fini(&a);
	return 0;
}
