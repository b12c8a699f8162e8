/* dns_query.c - a truncated reply is fetched by TCP here, because the library would wait for it without a limit. */
#include "dns_query.h"

#include <arpa/inet.h>
#include <poll.h>
#include <resolv.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "file.h"

#define DNS_TRY_S 2
#define DNS_TCP_MS 4000

static int dns_type_number(const char *type)
{
	static const struct {
		const char *name;
		int number;
	} types[] = { { "A", ns_t_a },   { "AAAA", ns_t_aaaa }, { "CNAME", ns_t_cname }, { "MX", ns_t_mx },
		      { "NS", ns_t_ns }, { "PTR", ns_t_ptr },   { "SRV", ns_t_srv },     { "TLSA", ns_t_tlsa } };

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if (strcmp(types[i].name, type) == 0)
			return types[i].number;
	}
	return ns_t_txt;
}

bool dns_server_parse(struct bytes text, struct sockaddr_in *server_r)
{
	const size_t colon = bytes_find(text, ':');
	char address[INET_ADDRSTRLEN] = "";
	uint64_t port = NS_DEFAULTPORT;

	*server_r = (struct sockaddr_in){ 0 };
	if (text.n == 0)
		return true;
	if (colon >= sizeof(address) ||
	    (colon < text.n && !bytes_to_u64(bytes_from(text, colon + 1), UINT16_MAX, &port)))
		return false;
	memcpy(address, text.p, colon);
	*server_r = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };
	return port != 0 && inet_pton(AF_INET, address, &server_r->sin_addr) == 1;
}

static bool dns_socket_is_ready(int fd, short event, uint64_t end_ms)
{
	const uint64_t now_ms = clock_mono_ms();

	return now_ms < end_ms && poll(&(struct pollfd){ .fd = fd, .events = event }, 1, (int)(end_ms - now_ms)) == 1;
}

static bool receive_dns_bytes(int fd, uint8_t *to, size_t count, uint64_t end_ms)
{
	ssize_t got;

	for (size_t n = 0; n < count; n += (size_t)got) {
		if (!dns_socket_is_ready(fd, POLLIN, end_ms) || (got = recv(fd, to + n, count - n, 0)) <= 0)
			return false;
	}
	return true;
}

/* REPLY has room for NS_MAXMSG bytes. Returns its size, or -1. */
static int exchange_dns_by_tcp(const struct sockaddr_in *server, struct bytes request, uint8_t *reply)
{
	const uint64_t end_ms = clock_mono_ms() + DNS_TCP_MS;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	uint8_t length[2];
	bool ok;

	if (fd < 0)
		return -1;
	ns_put16((unsigned)request.n, reply);
	memcpy(reply + 2, request.p, request.n);
	(void)!connect(fd, (const struct sockaddr *)server, sizeof(*server)); /* send() reports a failure */
	ok = dns_socket_is_ready(fd, POLLOUT, end_ms) &&
	     send(fd, reply, request.n + 2, MSG_NOSIGNAL) == (ssize_t)request.n + 2 &&
	     receive_dns_bytes(fd, length, 2, end_ms) && receive_dns_bytes(fd, reply, ns_get16(length), end_ms);
	file_close(&fd);
	return ok ? (int)ns_get16(length) : -1;
}

/* The same for the complete exchange. */
static int exchange_dns(const struct sockaddr_in *server, const char *name, int type, uint8_t *reply)
{
	/* The record that allows replies of 1232 bytes over UDP (RFC 6891). */
	static const uint8_t edns[] = { 0, 0, ns_t_opt, 1232 >> 8, 1232 & 0xff, 0, 0, 0, 0, 0, 0 };
	uint8_t request[NS_PACKETSZ + sizeof(edns)];
	struct __res_state state = { 0 };
	int length, size = -1;

	if (res_ninit(&state) != 0)
		return -1;
	if (server->sin_port != 0) {
		state.nsaddr_list[0] = *server;
		state.nscount = 1;
	}
	state.retrans = DNS_TRY_S;
	state.retry = state.nscount > 1 ? 1 : 2;
	state.options = (state.options | RES_IGNTC | RES_TRUSTAD) & ~(unsigned long)RES_USEVC;
	length = res_nmkquery(&state, ns_o_query, name, ns_c_in, type, NULL, 0, NULL, request, NS_PACKETSZ);
	if (length > 0) {
		memcpy(request + length, edns, sizeof(edns));
		length += (int)sizeof(edns);
		ns_put16(1, request + 10); /* the number of additional records */
		size = res_nsend(&state, request, length, reply, NS_MAXMSG);
	}
	if (size >= NS_HFIXEDSZ && (reply[2] & 2) != 0) /* the flag TC */
		size = exchange_dns_by_tcp(&state.nsaddr_list[0], bytes_make(request, (size_t)length), reply);
	res_nclose(&state);
	return size;
}

/* The data consists of NUMBERS of two bytes each, and a name. */
static bool write_dns_target(const ns_msg *m, struct bytes data, size_t numbers, struct buffer *to)
{
	char name[NS_MAXDNAME];

	if (data.n <= 2 * numbers ||
	    dn_expand(ns_msg_base(*m), ns_msg_end(*m), data.p + 2 * numbers, name, sizeof(name)) < 0)
		return false;
	for (size_t i = 0; i < numbers; i++)
		buffer_addf(to, "%u ", ns_get16(data.p + 2 * i));
	buffer_addf(to, "%s.", name);
	return true;
}

static bool write_dns_value(const ns_msg *m, int type, struct bytes data, struct buffer *to)
{
	char address[INET6_ADDRSTRLEN];

	switch (type) {
	case ns_t_a:
	case ns_t_aaaa:
		if (data.n != (type == ns_t_a ? 4u : 16u))
			return false;
		buffer_add_str(to, inet_ntop(type == ns_t_a ? AF_INET : AF_INET6, data.p, address, sizeof(address)));
		return true;
	case ns_t_tlsa:
		for (size_t i = 0; i < data.n; i++)
			buffer_addf(to, i < 3 ? "%u " : "%02x", data.p[i]);
		return true;
	case ns_t_txt:
		for (size_t at = 0; at < data.n; at += 1u + data.p[at])
			buffer_add(to, bytes_sub(data, at + 1, data.p[at]));
		for (size_t i = 0; i < to->n; i++)
			to->p[i] = to->p[i] == '\t' ? ' ' : to->p[i] < ' ' || to->p[i] > '~' ? '?' : to->p[i];
		return true;
	default:
		return write_dns_target(m, data, type == ns_t_srv ? 3 : type == ns_t_mx ? 1 : 0, to);
	}
}

static bool read_dns_values(struct arena *a, ns_msg *m, int type, struct dns_answer *answer)
{
	struct buffer value = { 0 };
	bool ok = true;

	answer->values = arena_array(a, ns_msg_count(*m, ns_s_an), sizeof(char *));
	for (int i = 0; ok && i < ns_msg_count(*m, ns_s_an); i++) {
		ns_rr record;

		ok = ns_parserr(m, ns_s_an, i, &record) == 0;
		if (!ok || (int)ns_rr_type(record) != type)
			continue;
		buffer_clear(&value);
		ok = write_dns_value(m, type, bytes_make(ns_rr_rdata(record), ns_rr_rdlen(record)), &value);
		answer->values[answer->count++] = arena_str(a, buffer_bytes(&value));
	}
	buffer_fini(&value);
	return ok;
}

struct dns_answer dns_query(struct arena *a, const struct sockaddr_in *server, const char *name, const char *type)
{
	uint8_t *reply = must_alloc(NS_MAXMSG);
	const int size = exchange_dns(server, name, dns_type_number(type), reply);
	struct dns_answer answer = { 0 };
	ns_msg m;

	if (size < 0)
		answer.failure = "the resolver has failed or has not answered";
	else if (ns_initparse(reply, size, &m) != 0 || !read_dns_values(a, &m, dns_type_number(type), &answer))
		answer = (struct dns_answer){ .failure = "the resolver's reply is malformed" };
	else if (ns_msg_getflag(m, ns_f_rcode) != ns_r_noerror && ns_msg_getflag(m, ns_f_rcode) != ns_r_nxdomain)
		answer = (struct dns_answer){ .failure = "the resolver has answered with an error" };
	else
		answer.is_authentic = ns_msg_getflag(m, ns_f_ad) != 0;
	free(reply);
	return answer;
}
