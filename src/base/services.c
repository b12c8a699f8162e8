/* services.c - addresses of services, read and written as words "name=address". */
#include "services.h"

#include <string.h>

#define SERVICE_ROW(constant, name, port, is_tls) { name, name "_listen", port, is_tls },

static const struct {
	const char *name, *key;
	unsigned port;
	bool is_tls;
} rows[SERVICE_COUNT] = { SERVICE_ROWS(SERVICE_ROW) };

const char *service_name(enum service service)
{
	return rows[service].name;
}

const char *service_key(enum service service)
{
	return rows[service].key;
}

bool service_is_tls(enum service service)
{
	return rows[service].is_tls;
}

unsigned service_port(enum service service)
{
	return rows[service].port;
}

bool services_empty(const struct services *s)
{
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (s->at[i][0] != '\0')
			return false;
	}
	return true;
}

bool services_set(struct services *s, enum service service, struct bytes address)
{
	if (address.n > SERVICE_ADDRESS_MAX || bytes_find(address, '\0') < address.n)
		return false;
	if (address.n > 0)
		memcpy(s->at[service], address.p, address.n);
	s->at[service][address.n] = '\0';
	return true;
}

bool services_same(const struct services *a, const struct services *b, enum service service)
{
	return strcmp(a->at[service], b->at[service]) == 0;
}

static bool is_printable(uint8_t byte)
{
	return byte > ' ' && byte < 0x7f;
}

static bool parse_word(struct bytes word, struct services *s)
{
	size_t mark = bytes_find(word, '=');
	struct bytes name = bytes_sub(word, 0, mark), address;
	size_t service = 0;

	while (service < SERVICE_COUNT && !bytes_equal_str(name, rows[service].name))
		service++;
	if (mark == word.n || service == SERVICE_COUNT)
		return true;
	address = bytes_from(word, mark + 1);
	for (size_t i = 0; i < address.n; i++) {
		if (!is_printable(address.p[i]))
			return false;
	}
	return services_set(s, (enum service)service, address);
}

bool services_parse(struct bytes text, struct services *services_r)
{
	struct services s = { 0 };

	while (text.n > 0) {
		if (!parse_word(bytes_cut(&text, ' '), &s))
			return false;
	}
	*services_r = s;
	return true;
}

void services_write(struct buffer *to, const struct services *s)
{
	const char *blank = "";

	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (s->at[i][0] == '\0')
			continue;
		buffer_add_str(to, blank);
		buffer_add_str(to, rows[i].name);
		buffer_add_u8(to, '=');
		for (const char *p = s->at[i]; *p != '\0'; p++)
			buffer_add_u8(to, is_printable((uint8_t)*p) ? (uint8_t)*p : '?');
		blank = " ";
	}
}
