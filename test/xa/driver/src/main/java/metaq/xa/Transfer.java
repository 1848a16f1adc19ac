package metaq.xa;

/** The body of an input. With {@code spread}, its output goes to another shard. */
record Transfer(int id, int from, int to, int amount, boolean spread) {
    static Transfer parse(String text) {
        String[] words = text.split(" ");
        return new Transfer(Integer.parseInt(words[0]), Integer.parseInt(words[1]), Integer.parseInt(words[2]), Integer.parseInt(words[3]),
            Boolean.parseBoolean(words[4]));
    }

    String text() {
        return id + " " + from + " " + to + " " + amount + " " + spread;
    }
}
