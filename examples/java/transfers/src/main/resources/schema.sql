CREATE TABLE IF NOT EXISTS accounts (name text PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0));
INSERT INTO accounts SELECT name, 100 FROM unnest(ARRAY['alice', 'bob']) name WHERE NOT EXISTS (SELECT FROM accounts);
