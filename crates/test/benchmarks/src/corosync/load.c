/*
 * A client of libcpg and libquorum that loads a ring or watches it. The same
 * program runs on every stack that is measured, so that the client's side of the
 * work is equal.
 *
 *   load flood SIZE WRITES START_NS WINDOW_NS   counts deliveries, by sender
 *   load ping SIZE COUNT                        one message at a time
 *   load watch                                  prints membership changes
 *   load form NODES START_NS                    starts the daemon, and prints when the ring is complete
 *   load kill PID SIGNAL                        sends the signal and prints the time
 *
 * Times are of CLOCK_MONOTONIC, which all nodes of one machine share.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>

#define NODES 64

static uint32_t own_node;
static uint64_t messages[NODES], bytes[NODES];
/* The window in which deliveries are counted. */
static uint64_t count_from, count_to;
/* The time of the last delivery, and the longest gap between two. */
static uint64_t last_delivery, longest_gap;
/* All deliveries, including those outside the window. */
static uint64_t all_messages;
static volatile uint64_t own_deliveries;
static unsigned members;
static int watching;

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static uint64_t cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static void fail(const char *what, cs_error_t error)
{
	fprintf(stderr, "%s: %s\n", what, cs_strerror(error));
	exit(1);
}

static void report(void)
{
	if (count_to - last_delivery > longest_gap)
		longest_gap = count_to - last_delivery;
	printf("gap %" PRIu64 "\n", longest_gap);
	printf("cpu %" PRIu64 " %" PRIu64 "\n", cpu_ns(), all_messages);
	for (int node = 0; node < NODES; node++)
		if (messages[node])
			printf("from %d %" PRIu64 " %" PRIu64 "\n", node, messages[node], bytes[node]);
	exit(0);
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		    uint32_t pid, void *message, size_t len)
{
	uint64_t time = count_to ? now_ns() : 0;

	(void)handle, (void)group, (void)message;
	all_messages++;
	if (time >= count_from && time < count_to && node < NODES) {
		messages[node]++;
		bytes[node] += len;
		if (time - last_delivery > longest_gap)
			longest_gap = time - last_delivery;
		last_delivery = time;
	}
	/* A dispatch may last as long as messages come. */
	if (count_to && time >= count_to)
		report();
	if (node == own_node && pid == (uint32_t)getpid())
		own_deliveries++;
}

static void changed(cpg_handle_t handle, const struct cpg_name *group,
		    const struct cpg_address *list, size_t count,
		    const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)list, (void)left, (void)joined, (void)joined_count;
	members = (unsigned)count;
	if (watching && left_count > 0) {
		printf("group %" PRIu64 " %zu\n", now_ns(), count);
		fflush(stdout);
	}
}

static cpg_handle_t join(int *fd)
{
	cpg_callbacks_t callbacks = { deliver, changed };
	struct cpg_name group = { 5, "bench" };
	cpg_handle_t handle;
	cs_error_t error = cpg_initialize(&handle, &callbacks);

	if (error != CS_OK)
		fail("cpg_initialize", error);
	while ((error = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		usleep(10000);
	if (error != CS_OK)
		fail("cpg_join", error);
	cpg_local_get(handle, &own_node);
	cpg_fd_get(handle, fd);
	return handle;
}

static void dispatch(cpg_handle_t handle)
{
	cs_error_t error = cpg_dispatch(handle, CS_DISPATCH_ALL);

	/* The watched daemon may exit. */
	if (error != CS_OK && watching)
		exit(0);
	if (error != CS_OK && error != CS_ERR_TRY_AGAIN)
		fail("cpg_dispatch", error);
}

static void wait_for(int fd, int ms)
{
	struct pollfd poll_fd = { fd, POLLIN, 0 };

	poll(&poll_fd, 1, ms);
}

static char *buffer(size_t size)
{
	char *bytes = malloc(size ? size : 1);

	if (bytes == NULL)
		exit(1);
	memset(bytes, 0x5a, size ? size : 1);
	return bytes;
}

/* Sends as fast as the daemon accepts messages until the window ends. */
static void flood(size_t size, int writes, uint64_t start, uint64_t window)
{
	struct iovec part = { buffer(size), size };
	int fd;
	cpg_handle_t handle = join(&fd);

	count_from = last_delivery = start;
	count_to = start + window;
	while (now_ns() < count_to) {
		cs_error_t error = CS_ERR_TRY_AGAIN;

		if (writes)
			error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
		if (error == CS_ERR_TRY_AGAIN)
			wait_for(fd, writes ? 1 : 20);
		else if (error != CS_OK)
			fail("cpg_mcast_joined", error);
		dispatch(handle);
	}
	report();
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* Sends the next message when the one before has come back. */
static void ping(size_t size, size_t count)
{
	struct iovec part = { buffer(size), size };
	uint64_t *took = calloc(count, sizeof *took);
	int fd;
	cpg_handle_t handle = join(&fd);

	if (took == NULL)
		exit(1);
	while (members == 0) {
		wait_for(fd, 100);
		dispatch(handle);
	}
	for (size_t i = 0; i < count + count / 10; i++) {
		uint64_t before = own_deliveries, sent = now_ns();
		cs_error_t error;

		while ((error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1)) ==
		       CS_ERR_TRY_AGAIN)
			wait_for(fd, 1);
		if (error != CS_OK)
			fail("cpg_mcast_joined", error);
		while (own_deliveries == before) {
			wait_for(fd, 1000);
			dispatch(handle);
		}
		/* The first tenth warms everything up. */
		if (i >= count / 10)
			took[i - count / 10] = now_ns() - sent;
	}
	qsort(took, count, sizeof *took, compare);
	printf("took %" PRIu64 " %" PRIu64 "\n", took[count / 2], took[count * 99 / 100]);
}

static void decided(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring,
		    uint32_t count, const uint32_t *list)
{
	(void)handle, (void)ring, (void)list;
	printf("quorum %" PRIu64 " %" PRIu32 " %" PRIu32 "\n", now_ns(), count, quorate);
	fflush(stdout);
}

static void listed(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count,
		   const uint32_t *list, uint32_t joined_count, const uint32_t *joined,
		   uint32_t left_count, const uint32_t *left)
{
	(void)handle, (void)ring, (void)list, (void)joined_count, (void)joined, (void)left_count;
	(void)left;
	printf("nodes %" PRIu64 " %" PRIu32 "\n", now_ns(), count);
	fflush(stdout);
}

static void watch(void)
{
	quorum_model_v1_data_t model = { QUORUM_MODEL_V1, decided, listed };
	struct pollfd fds[2];
	quorum_handle_t quorum;
	uint32_t type;
	cpg_handle_t cpg = join(&fds[0].fd);
	cs_error_t error = quorum_model_initialize(&quorum, QUORUM_MODEL_V1,
						   (quorum_model_data_t *)&model, &type, NULL);

	if (error == CS_OK)
		error = quorum_trackstart(quorum, CS_TRACK_CHANGES | CS_TRACK_CURRENT);
	if (error != CS_OK)
		fail("quorum", error);
	quorum_fd_get(quorum, &fds[1].fd);
	fds[0].events = fds[1].events = POLLIN;
	watching = 1;
	for (;;) {
		poll(fds, 2, -1);
		dispatch(cpg);
		if (quorum_dispatch(quorum, CS_DISPATCH_ALL) != CS_OK)
			exit(0);
	}
}

static void count_members(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count,
			  uint32_t *list)
{
	(void)handle, (void)ring, (void)list;
	members = quorate ? count : 0;
}

/* Starts the daemon at the given time, and waits for a quorate ring of all nodes. */
static void form(unsigned nodes, uint64_t start)
{
	struct timespec at = { (time_t)(start / 1000000000u), (long)(start % 1000000000u) };
	quorum_callbacks_t callbacks = { count_members };
	quorum_handle_t quorum;
	cs_error_t error;
	uint32_t type;
	int fd;

	clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL);
	if (fork() == 0) {
		int null = open("/dev/null", O_WRONLY);

		setsid();
		dup2(null, STDOUT_FILENO);
		dup2(null, STDERR_FILENO);
		execl("/usr/sbin/corosync", "corosync", "-f", NULL);
		_exit(1);
	}
	alarm(60);
	while (quorum_initialize(&quorum, &callbacks, &type) != CS_OK)
		usleep(2000);
	while ((error = quorum_trackstart(quorum, CS_TRACK_CHANGES | CS_TRACK_CURRENT)) ==
	       CS_ERR_TRY_AGAIN)
		usleep(2000);
	if (error != CS_OK)
		fail("quorum_trackstart", error);
	quorum_fd_get(quorum, &fd);
	while (members != nodes) {
		wait_for(fd, 1000);
		quorum_dispatch(quorum, CS_DISPATCH_ALL);
	}
	printf("%" PRIu64 "\n", now_ns() - start);
}

int main(int argc, char **argv)
{
	if (argc == 6 && strcmp(argv[1], "flood") == 0)
		flood(strtoul(argv[2], NULL, 10), atoi(argv[3]), strtoull(argv[4], NULL, 10),
		      strtoull(argv[5], NULL, 10));
	else if (argc == 4 && strcmp(argv[1], "ping") == 0)
		ping(strtoul(argv[2], NULL, 10), strtoul(argv[3], NULL, 10));
	else if (argc == 2 && strcmp(argv[1], "watch") == 0)
		watch();
	else if (argc == 4 && strcmp(argv[1], "form") == 0)
		form(strtoul(argv[2], NULL, 10), strtoull(argv[3], NULL, 10));
	else if (argc == 4 && strcmp(argv[1], "kill") == 0) {
		printf("%" PRIu64 "\n", now_ns());
		return kill(atoi(argv[2]), atoi(argv[3]));
	} else
		return 2;
	return 0;
}
