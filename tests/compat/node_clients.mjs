// node_clients.mjs kafkajs|classic|consumer ADDRESS NAME COUNT
// Creates a topic, writes the numbers below COUNT, reads them in a group and prints them as JSON. kafkajs speaks only
// old versions of the protocol. @platformatic/kafka, used with either group protocol, speaks only new ones.
const [client, address, topic, count] = process.argv.slice(2)
const messages = Array.from({ length: Number(count) }, (_, n) => ({ topic, key: `k${n}`, value: `${n}` }))
const values = []

async function kafkajs () {
  const { Kafka, logLevel } = (await import('kafkajs')).default
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  const producer = kafka.producer({ idempotent: true })
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  await Promise.all([admin, producer, consumer].map(each => each.connect()))
  await admin.createTopics({ topics: [{ topic, numPartitions: 3, replicationFactor: 1 }] })
  await producer.send({ topic, messages })
  await consumer.subscribe({ topic, fromBeginning: true })
  await new Promise(resolve => consumer.run({
    eachMessage: async ({ message }) => { if (values.push(`${message.value}`) === messages.length) resolve() }
  }))
  await Promise.all([admin, producer, consumer].map(each => each.disconnect()))
}

async function platformatic (groupProtocol) {
  const { Admin, Consumer, Producer, stringDeserializers, stringSerializers } = await import('@platformatic/kafka')
  const options = { clientId: 'suite', bootstrapBrokers: [address] }
  const admin = new Admin(options)
  const producer = new Producer({ ...options, serializers: stringSerializers })
  const consumer = new Consumer({ ...options, groupId: topic, groupProtocol, deserializers: stringDeserializers })
  await admin.createTopics({ topics: [topic], partitions: 3, replicas: 1 })
  await producer.send({ messages, acks: -1 })
  for await (const message of await consumer.consume({ topics: [topic], mode: 'earliest', maxWaitTime: 100 })) {
    if (values.push(message.value) === messages.length) break
  }
  await Promise.all([admin.close(), producer.close(), consumer.close(true)])
}

await (client === 'kafkajs' ? kafkajs() : platformatic(client))
process.stdout.write(JSON.stringify(values), () => process.exit(0))
