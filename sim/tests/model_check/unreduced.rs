//! What the models without reductions have in common.

/// Methods of a model that wraps another in its field `world`, and drops messages only if its field `reduced` is set. The
/// caller imports the types, among them `Server`, `Message`, `Timer` and `Record` of its mode.
macro_rules! forward_to_world {
    () => {
        fn config(&self) -> Config<Self::Mode> {
            self.world.config()
        }

        fn bounds(&self) -> Bounds {
            self.world.bounds()
        }

        fn questions(&self) -> Vec<Question<Self::Mode>> {
            self.world.questions()
        }

        fn often(&self, timer: &Timer) -> Often {
            self.world.often(timer)
        }

        fn matters(&self, receiver: &Server, message: &Message) -> bool {
            !self.reduced || self.world.matters(receiver, message)
        }

        fn tells(
            &self,
            memory: &mut Self::Memory,
            server: NodeId,
            to: NodeId,
            message: &Message,
            found: &mut Vec<InvariantViolation>,
        ) {
            self.world.tells(memory, server, to, message, found);
        }

        fn tidy_server(&self, server: &mut Server) {
            self.world.tidy_server(server);
        }

        fn tidy_message(&self, message: &mut Message) {
            self.world.tidy_message(message);
        }

        fn tidy_disk(&self, server: NodeId, records: &mut Vec<Record>) {
            self.world.tidy_disk(server, records);
        }
    };
}

pub(super) use forward_to_world;
