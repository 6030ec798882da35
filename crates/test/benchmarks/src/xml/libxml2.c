/* libxml2's side of the benchmark: parses and writes one file several times and
 * prints the best CPU time of each in microseconds, and the memory of the tree;
 * then the best time of each expression that follows, and how much it selects. */
#include <libxml/parser.h>
#include <libxml/tree.h>
#include <libxml/xpath.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static double cpu_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return now.tv_sec * 1e6 + now.tv_nsec / 1e3;
}

static void search(xmlDoc *doc, const char *expression, int rounds)
{
    double best = 1e18;
    int found = 0;

    for (int i = 0; i < rounds; i++) {
        double start = cpu_us(), used;
        xmlXPathContext *context = xmlXPathNewContext(doc);
        xmlXPathObject *result = xmlXPathEvalExpression((const xmlChar *) expression, context);

        found = result != NULL && result->nodesetval != NULL ? result->nodesetval->nodeNr : 0;
        xmlXPathFreeObject(result);
        xmlXPathFreeContext(context);
        used = cpu_us() - start;
        best = used < best ? used : best;
    }
    printf("%.1f %d\n", best, found);
}

int main(int argc, char **argv)
{
    double best[2] = { 1e18, 1e18 };
    size_t memory = 0;
    int rounds = atoi(argv[2]);
    FILE *file = fopen(argv[1], "rb");
    char *text;
    long len;

    fseek(file, 0, SEEK_END);
    len = ftell(file);
    rewind(file);
    text = malloc(len + 1);
    if (fread(text, 1, len, file) != (size_t) len) {
        return 1;
    }
    text[len] = 0;
    for (int i = 0; i < rounds; i++) {
        size_t before = mallinfo2().uordblks + mallinfo2().hblkhd;
        double start = cpu_us(), parsed, written;
        xmlDoc *doc = xmlReadMemory(text, (int) len, NULL, NULL, XML_PARSE_NOBLANKS);
        xmlChar *out = NULL;
        int out_len = 0;

        parsed = cpu_us();
        memory = mallinfo2().uordblks + mallinfo2().hblkhd - before;
        xmlDocDumpFormatMemory(doc, &out, &out_len, 1);
        written = cpu_us();
        best[0] = parsed - start < best[0] ? parsed - start : best[0];
        best[1] = written - parsed < best[1] ? written - parsed : best[1];
        xmlFree(out);
        xmlFreeDoc(doc);
    }
    printf("%.0f %.0f %zu\n", best[0], best[1], memory);
    {
        xmlDoc *doc = xmlReadMemory(text, (int) len, NULL, NULL, XML_PARSE_NOBLANKS);

        for (int i = 3; i < argc; i++) {
            search(doc, argv[i], rounds);
        }
        xmlFreeDoc(doc);
    }
    return 0;
}
