// node.mjs kafkajs|platformatic ADDRESS LAST START...: see CompactedClientsDeep in ../key_compaction_peers_test.py.
const [client, address, last, ...starts] = process.argv.slice(2)
const lines = []
const take = (offset, key) => lines.push(`${offset} ${key}\n`) && `${offset}` === last

async function kafkajs (start) {
  const { Kafka, logLevel } = (await import('kafkajs')).default
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.setOffsets({ groupId: `kafkajs-${start}`, topic: 't', partitions: [{ partition: 0, offset: start }] })
  const consumer = kafka.consumer({ groupId: `kafkajs-${start}`, maxWaitTimeInMs: 10, maxBytesPerPartition: 1 })
  await consumer.subscribe({ topic: 't' })
  await new Promise(resolve => consumer.run({ eachMessage: async ({ message }) => take(message.offset, message.key) && resolve() }))
  await Promise.all([admin.disconnect(), consumer.disconnect()])
}

async function platformatic (start) {
  const { Consumer } = await import('@platformatic/kafka')
  const consumer = new Consumer({ clientId: 'gaps', bootstrapBrokers: [address], groupId: `platformatic-${start}` })
  const offsets = [{ topic: 't', partition: 0, offset: BigInt(start) }]
  for await (const message of await consumer.consume({ topics: ['t'], mode: 'manual', offsets, maxBytes: 1, maxWaitTime: 10 })) {
    if (take(message.offset, message.key)) break
  }
  await consumer.close(true)
}

for (const start of starts) await (client === 'kafkajs' ? kafkajs : platformatic)(start)
process.stdout.write(lines.join(''), () => process.exit(0))
